/** Taking over a stack that `docker stack deploy` created. It needs `adopt: true` on the release and a plan that is approved by its hash. */
import { labelOf, labelsIn, nameIn } from './diff/observed.ts'
import type { JsonMap } from '../../lib/yaml/document.ts'
import type { SwarmKind } from '../../model/swarm/names.ts'
import { compareDigests } from './digest.ts'
import { keepLabelIn } from './objects/keep-label.ts'
import { claimLabel, contentLabel, createdLabel, namespaceLabel, uidLabel } from './objects/stamp.ts'
import type { Labels } from './objects/types.ts'

/** It has exactly the declared name, is part of the stack, and has no label of any Leasehold controller. */
export const isAdoptable = (spec: JsonMap, name: string, release: string): boolean =>
  nameIn(spec) === name &&
  labelsIn(spec)[namespaceLabel] === release &&
  !Object.keys(labelsIn(spec)).some((key) => key.startsWith('leasehold.'))

/** A network, config or secret that prune kept when it deleted an earlier release of this name and its records. */
export const isLeftover = (spec: JsonMap, name: string, release: string, hasRecords: (uid: string) => boolean): boolean => {
  const { [namespaceLabel]: stack, [uidLabel]: uid } = labelsIn(spec)
  return nameIn(spec) === name && stack === release && typeof uid === 'string' && !hasRecords(uid)
}

/** A leftover needs no approval if it has a keep label and git still declares one, because prune cannot delete it either way. */
export const staysProtected = (live: JsonMap, wanted: Labels): boolean =>
  keepLabelIn(labelsIn(live)) !== null && keepLabelIn(wanted) !== null

/**
 * The labels that an existing object should have. A network's labels are immutable, so it keeps the ownership labels that it has, if any.
 * An adopted secret is never marked as created, so pruning it needs an approval: git may not have its content.
 */
export const labelsFor = (kind: SwarmKind, wanted: Labels, live: JsonMap): Labels => {
  const has = labelsIn(live) as Labels
  const fixed = kind === 'network' ? [uidLabel, claimLabel] : kind === 'secret' ? [createdLabel] : []
  return Object.fromEntries([
    ...Object.entries(wanted).filter(([label]) => !fixed.includes(label)),
    ...Object.entries(has).filter(([label]) => fixed.includes(label)),
  ])
}

const otherPrefix = 'not:'

/** The content label of an adopted secret that is known only to differ from the content with this digest. */
export const otherThan = (digest: string): string => otherPrefix + digest

export const differsFromGit = (secret: JsonMap): boolean => labelOf(secret, contentLabel)?.startsWith(otherPrefix) === true

/** Whether the live secret was adopted, and its label does not tell whether it has the content with this digest. */
export const needsComparison = (secret: JsonMap, digest: string): boolean => {
  const content = labelOf(secret, contentLabel) ?? undefined
  return labelOf(secret, createdLabel) === null && content !== otherThan(digest) && compareDigests(digest, content) === 'unknown'
}

export const adoptionNotes = {
  secret: 'its content stays as it is, and counts as drift if git has another; pruning it needs a separate approval',
  otherSecret: "its content differs from git's and was kept; commit the live content, or give the secret another name to deploy git's",
  volume: 'where it already exists, it keeps its data, and pruning it needs a separate approval',
}

/** A volume has no id. Its claim records this value instead if the volume may have existed before the adoption. */
export const adoptedVolume = 'adopted'

export const adoptHint = 'set "adopt: true" on the release to take it over'

export const adopts = ({ entries }: { entries: readonly { action: string }[] }): boolean => entries.some(({ action }) => action === 'adopt')

export const needsApproval =
  'adopting existing objects needs an approved plan: run "leasehold swarm plan", then apply it with --approve HASH'

/** swarmcli-cd finds a departed release by its own records, and then deletes everything with the stack's label, whoever owns it now. */
export const oldControllerWarning = (release: string, records: readonly string[]): string[] => {
  if (records.length === 0) return []
  return [
    `swarmcli-cd can still delete stack ${release}, because its records exist: stop that controller, then run "docker config rm ${records.toSorted().join(' ')}"`,
  ]
}
