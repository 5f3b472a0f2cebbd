/**
 * A controller id on a Swarm belongs to the installation that registered it and has its key. This module detects a different installation
 * that uses the same id, which must then not write.
 */
import type { AppSetSource, ControllerBody } from './records.ts'

/** An admin reassigned the id to another installation, whose key applies from this epoch. */
export interface Reclaim {
  epoch: number
  instanceUid: string
  /** SPKI, DER, base64. */
  publicKey: string
  /** Signed with that key. */
  signature: string
}

/** A controller id's record on a Swarm. */
export interface Registration {
  /** The Swarm's id of the config. */
  id: string
  /** The config's version, on which a renewal is conditional. */
  version: number
  body: ControllerBody
  epoch: number
  /** The nonce of the process that has the lease; null if it is free. */
  holder: string | null
  beat: number
  /** The app set that the controller last registered. */
  appSet: AppSetSource
  /** Oldest first. */
  reclaims: readonly Reclaim[]
  /** The last write by the Swarm's clock, for display only. */
  writtenAt: string
}

/** The current owner of the id. */
export const ownerOf = ({ body, reclaims }: Registration): { instanceUid: string; publicKey: string } =>
  reclaims.at(-1) ?? { instanceUid: body.instanceUid, publicKey: body.publicKey }

/** Every key that ever signed for the id, because old signatures stay valid. */
export const keysOf = (registration: Registration): string[] => [
  registration.body.publicKey,
  ...registration.reclaims.map((one) => one.publicKey),
]

export interface RivalView {
  controllerId: string
  instance: string
  appSet: string
  lastBeatAt: string
}

/** The id's owner, for display. */
export const rivalOf = (registration: Registration): RivalView => ({
  controllerId: registration.body.controllerId,
  instance: ownerOf(registration).instanceUid,
  appSet: registration.appSet.source,
  lastBeatAt: registration.writtenAt,
})

export type RegistrationVerdict =
  | { kind: 'unregistered' }
  | { kind: 'ours'; registration: Registration; appSetChanged: boolean }
  /** This installation's key was registered, but the id has since been reassigned. */
  | { kind: 'given-away'; rival: RivalView }
  | { kind: 'another'; rival: RivalView }
  | { kind: 'unreadable'; why: string }

export type RegistrationRead = { kind: 'absent' } | { kind: 'read'; registration: Registration } | { kind: 'unreadable'; why: string }

export const classifyRegistration = (seen: RegistrationRead, local: { publicKey: string; appSet: AppSetSource }): RegistrationVerdict => {
  if (seen.kind === 'absent') return { kind: 'unregistered' }
  if (seen.kind === 'unreadable') return seen
  const { registration } = seen
  if (ownerOf(registration).publicKey === local.publicKey)
    return { kind: 'ours', registration, appSetChanged: registration.appSet.fingerprint !== local.appSet.fingerprint }
  const rival = rivalOf(registration)
  return { kind: keysOf(registration).includes(local.publicKey) ? 'given-away' : 'another', rival }
}

export const rivalText = ({ controllerId, instance, appSet, lastBeatAt }: RivalView): string =>
  `the controller id "${controllerId}" is owned by instance ${instance}, which runs ${appSet} and last sent a heartbeat at ${lastBeatAt}`

/** Whether the controller may write or only reports. */
export type ControllerMode =
  | { mode: 'act'; epoch: number; appSetChanged: boolean }
  | { mode: 'report'; code: ReportOnly; why: string; rival: RivalView | null }
export type ReportOnly = 'another-controller' | 'given-away' | 'unreadable-registration' | 'standing-by' | 'no-answer' | 'refused'
