/** The mutable part of a record is in its labels. They are signed too, and bound to that one record. */
import { parseJson } from '../../lib/mapping.ts'
import type { BoundClaim } from '../model/claims.ts'
import { recordLabels as label, type RecordType } from '../../model/swarm/record-names.ts'
import { namespaceLabel } from '../model/objects/stamp.ts'
import {
  type ClaimsBody,
  type HeadBody,
  type HeadLabels,
  type RevisionBody,
  type RevisionLabels,
  countIn,
  foldedText,
  headLabelsText,
  headStates,
  mostLabelBytes,
  parseFolded,
  parseObjects,
  revisionLabelsText,
} from '../model/records.ts'
import { stampOf } from '../../model/swarm/owner.ts'
import type { Labels } from '../docker/index.ts'
import { RecordTooLargeError } from './envelope.ts'
import { type Keys, type KnownKey, type Signer, isSigned } from './keys.ts'
import { PoisonError } from './poison.ts'

const bad = (why: string): PoisonError => new PoisonError('bad-labels', why)

const signed = (type: RecordType, text: string, signer: Signer): Record<string, string> => ({
  [label.record]: type,
  [label.key]: signer.keyId,
  [label.signature]: signer.sign(text),
})

/**
 * The key that signed the labels.
 * @throws PoisonError
 */
const signedBy = (labels: Labels, text: string, keys: Keys): KnownKey => {
  const key = keys.get(labels[label.key] ?? '')
  if (key === undefined) throw new PoisonError('unknown-key', 'its labels are not signed with a registered key')
  if (!isSigned(text, labels[label.signature] ?? '', key.publicKey))
    throw new PoisonError('wrong-signature', 'its labels do not match their signature')
  return key
}

/**
 * A record must not have a stack label, or removing that stack would delete it.
 * @throws PoisonError
 */
export const checkRecordLabel = (labels: Labels, type: RecordType): void => {
  if (Object.hasOwn(labels, namespaceLabel)) throw new PoisonError('stack-label', 'it has a stack label')
  if (labels[label.record] !== type) throw bad(`its label ${label.record} is not ${type}`)
}

const json = (text = ''): unknown => parseJson(text) ?? null

const bounded = (text: string): string => {
  if (Buffer.byteLength(text) <= mostLabelBytes) return text
  throw new RecordTooLargeError(
    `the release's claims have ${Buffer.byteLength(text)} bytes; the safe limit for a label is ${mostLabelBytes}`,
  )
}

export const headLabels = (body: HeadBody, state: HeadLabels, signer: Signer): Labels => ({
  ...signed('head', headLabelsText(body, state), signer),
  [label.owner]: state.stamp,
  [label.state]: state.state,
  [label.revision]: String(state.revision),
  [label.epoch]: String(state.epoch),
})

/** @throws PoisonError */
export const readHeadLabels = (body: HeadBody, labels: Labels, keys: Keys): { state: HeadLabels; key: KnownKey } => {
  const state = headStates.find((one) => one === labels[label.state])
  const revision = countIn(labels[label.revision])
  const epoch = countIn(labels[label.epoch])
  const stamp = labels[label.owner]
  if (state === undefined || revision === null || epoch === null || stamp === undefined)
    throw bad('its labels are not valid for a head record')
  const read: HeadLabels = { stamp, state, revision, epoch }
  return { state: read, key: signedBy(labels, headLabelsText(body, read), keys) }
}

export const revisionLabels = (body: RevisionBody, data: string, state: RevisionLabels, signer: Signer): Labels => ({
  ...signed('revision', revisionLabelsText(body, data, state), signer),
  [label.owner]: stampOf(body.owner, body.release),
  [label.revision]: String(body.number),
  [label.state]: state.state,
  [label.objects]: bounded(JSON.stringify(state.objects)),
})

/**
 * @param author the key that signed the body
 * @returns with `stamped`, whether the stamp is present. A missing stamp is not a forgery, but makes the revision unowned
 * @throws PoisonError
 */
export const readRevisionLabels = (
  body: RevisionBody,
  data: string,
  labels: Labels,
  keys: Keys,
  author: KnownKey,
): RevisionLabels & { stamped: boolean } => {
  const state = labels[label.state]
  const objects = parseObjects(json(labels[label.objects]), body)
  if ((state !== 'intent' && state !== 'committed') || objects === null) throw bad('its labels are not valid for a revision record')
  // The label must have the same stamp as the signed body.
  const stamped = Object.hasOwn(labels, label.owner)
  if (stamped && labels[label.owner] !== stampOf(body.owner, body.release)) throw bad('its ownership label differs from the signed value')
  if (labels[label.revision] !== String(body.number)) throw bad('its revision number differs from the signed value')
  const read: RevisionLabels = { state, objects }
  const key = signedBy(labels, revisionLabelsText(body, data, read), keys)
  // Anyone can register a key, and these labels decide which objects the release owns.
  if (author.standing === 'own' && key.standing !== 'own')
    throw new PoisonError(
      'wrong-controller',
      `it belongs to this installation, but its labels are signed with a foreign key of controller ${key.controllerId}`,
    )
  return { ...read, stamped }
}

export const foldedLabels = (body: ClaimsBody, folded: readonly BoundClaim[], signer: Signer): Labels => {
  const text = bounded(JSON.stringify(folded))
  return { ...signed('claims', foldedText(body, text), signer), [label.folded]: text }
}

/** @throws PoisonError */
export const readFolded = (body: ClaimsBody, labels: Labels, keys: Keys): { claims: BoundClaim[]; key: KnownKey } => {
  const text = labels[label.folded]
  const folded = parseFolded(json(text))
  if (text === undefined || folded === null) throw bad('its labels are not valid for a folded claims record')
  return { claims: folded, key: signedBy(labels, foldedText(body, text), keys) }
}
