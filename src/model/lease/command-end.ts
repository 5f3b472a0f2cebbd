/** Decides whether an exit status is a command's own, for every caller and kind of box. */
import type { CommandEnd, CommandState, Evidence } from '../../lib/remote/transport.ts'

/** What a check after the command found. `alive`: the box answered, and has not restarted since the command began. */
export type BoxCondition = 'alive' | 'lease-ended' | 'dead' | 'unknown'

export interface CommandFacts extends Pick<CommandEnd, 'state' | 'status' | 'evidence'> {
  /** What the caller did to the command. `terminated`: by a timeout, a kill or an abort. `left`: it stopped waiting. */
  caller: 'waited' | 'signalled' | 'terminated' | 'left'
}

export type CommandFailure = 'lease_ended' | 'box_dead' | 'box_unreachable' | 'start_failed' | 'connection_lost' | 'kill_failed'

const suggested: Record<CommandState, Evidence> = { ended: 'exit', 'not-started': 'unreachable', unknown: 'lost' }

/** HUP, KILL and TERM. A box that ends may signal the command before the process that watches it. */
const shutdownStatuses = [129, 137, 143]

/** @param box null until it has been checked, which only the answer `check-box` asks for */
export const judgeCommand = (facts: CommandFacts, box: BoxCondition | null): 'own-status' | 'check-box' | CommandFailure => {
  const { state, status, caller, evidence = suggested[state] } = facts
  if (evidence === 'no-program') return 'own-status'
  // A provider package with a transport of its own may report no evidence.
  const isSuspect = facts.evidence === undefined ? status !== 0 : shutdownStatuses.includes(status)
  if (evidence === 'exit' && (caller !== 'waited' || !isSuspect)) return 'own-status'
  if (caller === 'left') return 'connection_lost'
  if (box === null) return 'check-box'
  if (box === 'lease-ended') return 'lease_ended'
  if (box === 'dead') return 'box_dead'
  switch (evidence) {
    case 'exit':
      return 'own-status'
    case 'signalled':
      return box === 'alive' ? 'own-status' : 'connection_lost'
    case 'box-ending':
      return 'box_dead'
    case 'start-failed':
      return 'start_failed'
    case 'unreachable':
      return 'box_unreachable'
    case 'lost':
      return caller === 'terminated' ? 'kill_failed' : 'connection_lost'
  }
}
