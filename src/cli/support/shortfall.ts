/** Reports what a change to a hold or freeze could not do. The change itself is recorded. */
import type { HoldView } from '../../model/wire/index.ts'
import type { Cli } from './cli.ts'
import { exitCodes } from './errors.ts'

type Answer = Pick<HoldView, 'warning' | 'destroyedAt'>

export const reportShortfall = (cli: Cli, { warning, destroyedAt }: Answer, kind: 'hold' | 'freeze'): void => {
  if (warning === undefined) return
  if (destroyedAt === undefined) return cli.warn(warning)
  cli.say(`the ${kind} is recorded, but does not stop every deletion: ${warning}`)
  cli.exitCode = exitCodes.failure
}

export const reportUnrestored = (cli: Cli, answer: Answer | undefined): void => {
  if (answer?.warning === undefined) return
  cli.say(answer.warning)
  cli.exitCode = exitCodes.failure
}
