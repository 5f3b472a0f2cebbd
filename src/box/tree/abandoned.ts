/** Finds the commands that have outlived their client, and could write into a later `--sync-back`. */
import { decideAbandoned, type RunningCommand } from '../../model/repo/sharing.ts'
import { BoxError } from '../errors.ts'
import { isReturning } from './return-lock.ts'
import type { Run } from './session.ts'
import type { Pairing, Turn } from './turn.ts'

/** The box cannot tell a dead client from a silent link, so for this checkout's commands the client's lock decides. */
const hasClient = async (pairing: Pairing, { isOwn, kind, client, session }: RunningCommand): Promise<boolean> => {
  if (!isOwn) return session === 'open'
  if (kind === 'returning') return isReturning(pairing.record)
  // Version 0.5 names no lock.
  return client === undefined ? session === 'open' : pairing.isClientAlive(client)
}

export const findAbandoned = async ({ session, pairing }: Turn): Promise<RunningCommand[]> => {
  const suspects: RunningCommand[] = []
  for (const command of (await session.facts).commands) if (!(await hasClient(pairing, command))) suspects.push(command)
  if (suspects.length === 0) return []
  // A command may have ended normally since the box listed it.
  const { commands } = await session.users()
  return suspects.filter(({ target }) => commands.some((one) => one.target === target))
}

/** Many images have `kill` only in their shell. */
export const killAdvice = (slug: string, commands: readonly RunningCommand[]): string =>
  `End it with "leasehold ssh ${slug} -- sh -c 'kill -KILL ${commands.map(({ target }) => target).join(' ')}'"`

/** @returns warnings. @throws if the run must not start; the turn has then ended */
export const checkAbandoned = async (turn: Turn, run: Pick<Run, 'kind' | 'client'> | undefined): Promise<string[]> => {
  const abandoned = await findAbandoned(turn)
  const decision = decideAbandoned(abandoned, run?.client === undefined ? 'unattached' : run.kind)
  if (decision === 'go') return []
  const problem = 'the command of an earlier run is still running in the box, although its client has gone'
  const advice = killAdvice(turn.pairing.slug, abandoned)
  if (decision === 'warn') return [`${problem}, and may change files. ${advice}`]
  await turn.session.endTurn('leave')
  throw new BoxError('sync_failed', `the command was not run: ${problem}, and could overwrite newer edits. ${advice}`)
}
