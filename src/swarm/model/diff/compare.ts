/** Compares a declared object with the live one: what differs, and whether an update can change it. */
import { compareDigests } from '../digest.ts'
import { isMap, valueAt, type Json, type JsonMap } from '../../../lib/yaml/document.ts'
import { canonicalSubnet } from '../objects/addresses.ts'
import { withoutAdditions } from '../objects/binding.ts'
import { encryptedNames } from '../objects/encrypted.ts'
import { claimLabel, contentLabel, createdLabel, uidLabel } from '../objects/stamp.ts'
import { subnetsOf } from '../objects/subnets.ts'
import type { FileObjectSpec, NetworkSpec } from '../objects/types.ts'
import { canonicalService } from './canonical.ts'
import { changesBetween, type Change } from './changes.ts'
import { labelsIn, type LiveObject } from './observed.ts'

export interface Compared {
  changes: Change[]
  /** Why the object cannot be updated to the declared state; null if it can. */
  why: string | null
  /** The plan action in that case. Default: `blocked`. */
  refusal?: 'rolled-back'
  /** What could not be compared, if no difference was found. */
  doubt?: string
}

/**
 * An ownership label that a live mount lacks, as after an adoption. Adding it would restart the tasks and not reach the existing volume, so
 * it waits until the tasks change for another reason.
 */
const addsMountStamp = ({ field, from }: Change): boolean =>
  from === null && field.startsWith('Mounts.') && [uidLabel, claimLabel].some((label) => field.endsWith(`.VolumeOptions.Labels.${label}`))

/** Compares field by field and ignores the Engine's defaults and a binding. Decrypted values are masked. */
export const serviceChanges = (live: JsonMap, want: JsonMap, networkName: (id: string) => string): Change[] => {
  const [seen, declared] = withoutAdditions(live, want)
  const [before, after] = [canonicalService(seen, networkName), canonicalService(declared, networkName)]
  const encrypted = new Set([...encryptedNames(live), ...encryptedNames(want)].map((name) => `Env.${name}`))
  const changes = changesBetween(withImage(before, after), after).filter((one) => !addsMountStamp(one))
  return changes.map(({ field, from, to }) =>
    encrypted.has(field) ? { field, from: from === null ? null : '***', to: to === null ? null : '***' } : { field, from, to },
  )
}

/** Whether the Swarm has restored, or is restoring, the spec from before the last update. */
export const wasRolledBack = ({ UpdateStatus: status }: LiveObject): boolean => status?.State.startsWith('rollback_') === true

export const rolledBackText = ({ UpdateStatus: status }: LiveObject): string =>
  `Swarm rolled back the update (${status?.Message === undefined || status.Message === '' ? status?.State : status.Message}); it is not retried until the service definition changes`

/** An image that was resolved to a digest still counts as the declared image. */
const withImage = (before: JsonMap, after: JsonMap): JsonMap => {
  const image = (of: JsonMap): Json | undefined =>
    ((of['TaskTemplate'] as JsonMap | undefined)?.['ContainerSpec'] as JsonMap | undefined)?.['Image']
  const [had, wants] = [image(before), image(after)]
  if (typeof had !== 'string' || typeof wants !== 'string' || !had.startsWith(`${wants}@sha256:`)) return before
  const task = before['TaskTemplate'] as JsonMap
  return { ...before, TaskTemplate: { ...task, ContainerSpec: { ...(task['ContainerSpec'] as JsonMap), Image: wants } } }
}

/** The Engine sets this option unless the network declares it. */
const assignedOption = 'com.docker.network.driver.overlay.vxlanid_list'

export const compareNetwork = (want: NetworkSpec, live: JsonMap): Compared => {
  const options = isMap(live['Options'])
    ? Object.entries(live['Options']).filter(([key]) => key !== assignedOption || want.Options?.[key] !== undefined)
    : []
  const view = (of: JsonMap, opts: [string, Json][]): JsonMap => ({
    Driver: of['Driver'] ?? '',
    Internal: of['Internal'] ?? false,
    Attachable: of['Attachable'] ?? false,
    Labels: of['Labels'] ?? {},
    Options: Object.fromEntries(opts),
    IPAMDriver: valueAt(of, ['IPAM', 'Driver']) || 'default',
    // The Engine chooses a subnet if none is declared.
    ...((want.IPAM?.Config ?? []).length > 0 && { Subnets: subnetsOf(of).map(canonicalSubnet).toSorted() }),
  })
  const wanted = want as unknown as JsonMap
  const changes = changesBetween(view(live, options), view(wanted, Object.entries(want.Options ?? {})))
  const fix = subnetsOf(want).length === 0 ? '' : ', and give it a subnet that does not overlap the old one'
  return { changes, why: `networks are immutable: rename the network${fix}` }
}

const fileObject = (of: JsonMap): JsonMap => {
  const driver = isMap(of['Driver']) ? { Driver: of['Driver']['Name'] ?? '', Options: of['Driver']['Options'] ?? {} } : {}
  const template = isMap(of['Templating']) ? { Template: of['Templating']['Name'] ?? '' } : {}
  return { Labels: of['Labels'] ?? {}, ...driver, ...template }
}

const immutable = (what: string): string =>
  `the content of a ${what} is immutable: change its "name", or remove that key to get versioned names`

export const compareConfig = (want: FileObjectSpec, live: JsonMap): Compared => {
  const changes = changesBetween(fileObject(live), fileObject(want as unknown as JsonMap))
  const content = want.Data.reveal()
  const had = typeof live['Data'] === 'string' ? live['Data'] : ''
  if (had !== base64(content))
    changes.push({
      field: 'content',
      from: `${Math.floor((had.replace(/=+$/, '').length * 3) / 4)} bytes`,
      to: `${content.byteLength} bytes of different content`,
    })
  return { changes, why: changes.every((one) => one.field.startsWith('Labels.')) ? null : immutable('config') }
}

/**
 * The Engine never returns a secret's content, so this compares keyed digests of the content. The digest comes from the secret's label, or
 * from the records if that label was made with another key. If neither is comparable, a versionable secret counts as changed, because the
 * next revision would record an edit as deployed. An adopted secret does not, because git may not have its content.
 */
export const compareSecret = (want: FileObjectSpec, live: JsonMap, recorded: string | undefined, versionable: boolean): Compared => {
  const [before, after] = [fileObject(live), fileObject(want as unknown as JsonMap)]
  const [had, wants] = [labelsIn(live)[contentLabel], want.Labels[contentLabel]]
  const all = changesBetween(before, after).filter(({ field }) => field !== `Labels.${contentLabel}`)
  const made = compareDigests(wants, typeof had === 'string' ? had : undefined)
  const content = made === 'unknown' ? compareDigests(wants, recorded) : made
  const unknown = content === 'unknown' && wants !== undefined
  const replace = content === 'other' || (unknown && versionable && labelsIn(live)[createdLabel] !== undefined)
  const changes = replace ? [...all, { field: 'content', from: 'original content', to: 'different content' }] : all
  const why = changes.every((one) => one.field.startsWith('Labels.')) ? null : immutable('secret')
  const doubt = unknown ? 'cannot compare with the declared content: it was created under a different key' : null
  return { changes, why, ...(doubt !== null && { doubt }) }
}

const alphabet = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'
const base64 = (bytes: Uint8Array): string => {
  const parts: string[] = []
  for (let at = 0; at < bytes.length; at += 3) {
    const [a = 0, b = 0, c = 0] = bytes.subarray(at, at + 3)
    const left = bytes.length - at
    const code = (index: number): string => alphabet[index] as string
    parts.push(
      code(a >> 2),
      code(((a & 3) << 4) | (b >> 4)),
      left > 1 ? code(((b & 15) << 2) | (c >> 6)) : '=',
      left > 2 ? code(c & 63) : '=',
    )
  }
  return parts.join('')
}
