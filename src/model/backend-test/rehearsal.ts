/** The timing and the cost of `backend test --full`, and how it reads a machine's state. */
import { marginMs } from '../settings/sweep.ts'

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

export const timingOf = (provider: Parameters<typeof marginMs>[0], place: 'cloud' | 'local'): RehearsalTiming => {
  const margin = marginMs(provider)
  return {
    marginMs: margin,
    timerSeconds: place === 'cloud' ? 60 : 15,
    pollMs: Math.min(10_000, Math.max(500, margin / 40)),
    limitMs: margin + (place === 'cloud' ? 600_000 : 60_000),
  }
}

const leftBilled: Record<string, string> = {
  aws: 'the instances end within about an hour, and an Elastic IP stays billed',
  azure: 'the VMs stop within about an hour, but they, their disks and their addresses can stay billed',
  gcp: 'the instances stop within about an hour, and their disks stay billed',
  daytona: 'the sandboxes end within about an hour',
  kubernetes: 'the pods stop within about an hour, and any Services and volumes can stay billed',
}

export const costText = (provider: { name: string; backstop: string }, account: string, timing: RehearsalTiming): string => {
  const machines = provider.backstop === 'none' ? 2 : 3
  const minutes = Math.ceil(timing.marginMs / 60_000) + 10
  const left = leftBilled[provider.name] ?? 'the machines can stay billed until you run its cleanup'
  return `this test runs ${machines} machines in ${account} for about ${minutes} minutes, which costs money. If it is killed, ${left}`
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
  | { kind: 'unknown'; error: string }

export interface MachineState {
  kind: 'running' | 'ended' | 'gone' | 'unknown'
  /** In the provider's words. */
  text: string
}

export const machineStateOf = (read: MachineRead): MachineState => {
  if (read.kind === 'absent') return { kind: 'gone', text: 'gone' }
  if (read.kind === 'unknown') return { kind: 'unknown', text: `unreadable: ${read.error}` }
  if (read.kind === 'replaced') return { kind: read.isOriginalGone ? 'gone' : 'unknown', text: read.why }
  const { existence, power, readiness, providerState: text } = read.found
  if (existence === 'gone') return { kind: 'gone', text }
  return { kind: existence === 'going' || power === 'stopped' || readiness === 'failed' ? 'ended' : 'running', text }
}
