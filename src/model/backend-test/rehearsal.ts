/** The timing and the cost of `backend test --full`, and how it reads a machine's state. */
import { marginMs } from '../settings/sweep.ts'
import type { BackendCheck } from '../wire/index.ts'
import { failed, ok } from './checks.ts'
import type { Obstacle } from './failures.ts'
import { timerFix, type TimerTraits } from './timer.ts'

/** No backstop of a rehearsal is ever further away than this. */
export const longestLifetimeSeconds = 3600
export const rehearsalTtlSeconds = 2700
export const quarantineSeconds = 2

export interface RehearsalTiming {
  /** How long sweeps skip a resource whose record has changed. */
  marginMs: number
  /** The lifetime of the machine that its backstop must end. */
  timerSeconds: number
  pollMs: number
  /** How long one step may take. */
  limitMs: number
}

export const timingOf = (provider: Parameters<typeof marginMs>[0] & { name: string }, place: 'cloud' | 'local'): RehearsalTiming => {
  const margin = marginMs(provider)
  // GCP counts from the start of the VM, so a minute can be over before its create is.
  const cloudSeconds = provider.name === 'gcp' ? 120 : 60
  return {
    marginMs: margin,
    timerSeconds: place === 'cloud' ? cloudSeconds : 15,
    pollMs: Math.min(10_000, Math.max(500, margin / 40)),
    limitMs: margin + (place === 'cloud' ? 600_000 : 60_000),
  }
}

const leftBilled: Record<string, string> = {
  aws: 'the instances end within about an hour',
  azure: 'the VMs stop within about an hour, but they, their disks and their addresses can stay billed',
  gcp: 'the instances stop within about an hour, and their disks stay billed',
  daytona: 'the sandboxes end within about an hour',
  kubernetes: 'the pods stop within about an hour, and any Services and volumes can stay billed',
}

export interface CostFacts {
  provider: { name: string; backstop: string }
  config: { elasticIp?: unknown }
  account: string
  timing: RehearsalTiming
  /** Of one machine, if they are known. */
  vcpus: number | undefined
}

export const costText = ({ provider, config, account, timing, vcpus }: CostFacts): string => {
  const machines = provider.backstop === 'none' ? 2 : 3
  const minutes = Math.ceil(timing.marginMs / 60_000) + 10
  const quota = vcpus === undefined ? 'the vCPUs of two' : `${2 * vcpus} vCPUs`
  const left = leftBilled[provider.name] ?? 'the machines can stay billed until you run its cleanup'
  const addresses = config.elasticIp === true ? ', and their Elastic IPs stay billed' : ''
  return (
    `this test runs ${machines} machines in ${account} for about ${minutes} minutes, which costs money. ` +
    `At most two exist at a time, so it needs a free quota of ${quota}. If it is killed, ${left}${addresses}`
  )
}

interface MachineFacts {
  existence: 'exists' | 'going' | 'gone'
  power?: 'running' | 'stopped'
  readiness?: 'starting' | 'ready' | 'failed'
  providerState: string
}

type MachineRead =
  | { kind: 'present'; found: MachineFacts }
  | { kind: 'absent' }
  | { kind: 'replaced'; why: string; isOriginalGone?: boolean }
  | { kind: 'unknown'; error: string; denied?: string; isUnauthenticated?: true }

export interface MachineState {
  /** `ended`: it has failed, or is being deleted. */
  kind: 'running' | 'stopped' | 'ended' | 'gone' | 'unknown'
  /** In the provider's words. */
  text: string
  /** Why further reads will fail too. */
  obstacles: Obstacle[]
}

const obstaclesOfRead = ({ error, denied, isUnauthenticated }: MachineRead & { kind: 'unknown' }): Obstacle[] => {
  if (denied !== undefined) return [{ failure: 'permission', cause: `permission ${denied} is missing` }]
  return isUnauthenticated ? [{ failure: 'credentials', cause: error }] : []
}

const kindOf = ({ existence, power, readiness }: MachineFacts): MachineState['kind'] => {
  if (existence === 'gone') return 'gone'
  if (existence === 'going') return 'ended'
  if (power === 'stopped') return 'stopped'
  return readiness === 'failed' ? 'ended' : 'running'
}

export const machineStateOf = (read: MachineRead): MachineState => {
  if (read.kind === 'absent') return { kind: 'gone', text: 'gone', obstacles: [] }
  if (read.kind === 'unknown') return { kind: 'unknown', text: `unreadable: ${read.error}`, obstacles: obstaclesOfRead(read) }
  if (read.kind === 'replaced') return { kind: read.isOriginalGone ? 'gone' : 'unknown', text: read.why, obstacles: [] }
  return { kind: kindOf(read.found), text: read.found.providerState, obstacles: [] }
}

export const hasEnded = ({ kind }: MachineState): boolean => kind !== 'running' && kind !== 'unknown'

export interface BackstopFacts {
  provider: TimerTraits
  machine: string
  /** The last state before the backstop was due, or a later one in which the machine ran. */
  beforeDue: MachineState
  last: MachineState
}

export const judgeBackstop = ({ provider, machine, beforeDue, last }: BackstopFacts): BackendCheck => {
  if (last.kind === 'unknown') return failed(`it is unknown whether the backstop ended ${machine} (${last.text})`, 'unreadable')
  if (last.kind === 'running') return failed(`the backstop did not end ${machine} (${last.text}). ${timerFix(provider)}`, 'backstop')
  if (beforeDue.kind !== 'running')
    return failed(`${machine} was not seen running until its backstop was due (${beforeDue.text}). Repeat the test`)
  // Other providers stop a machine by design, or before they delete it.
  if (last.kind === 'stopped' && provider.name === 'aws') {
    const fix = "Exempt Leasehold's instances from the account rule that changes their shutdown behaviour from terminate to stop"
    return failed(`the backstop only stopped ${machine}, so its disk would stay billed. ${fix}`, 'backstop')
  }
  return ok(`with the coordinator gone, the backstop ${last.kind === 'stopped' ? 'stopped' : 'ended'} ${machine}`)
}
