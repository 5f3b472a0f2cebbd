/** Recognizes the commands that change something outside the box, which `init` must neither copy nor advise. */
import { callsOf } from './calls.ts'
import { kindOf } from './commands.ts'
import { type Files, pathIn } from './languages/language.ts'
import { reachedScripts } from './languages/scripts.ts'
import { namesOutsideDatabase } from './variables.ts'

/** Follows the scripts that it calls. @returns the effect as a clause, or null if none is recognized */
export const sideEffectOf = (files: Files, { folder, script }: { folder: string; script: string }, services: string[]): string | null => {
  const called = callsOf(files, folder, script).map(({ command }) => command)
  const reached = [script, ...called, ...reachedScripts((path) => files.read(pathIn(folder, path)), script)]
  if (reached.some((one) => kindOf(one) === 'publish')) return 'it may publish'
  return reached.some((one) => namesOutsideDatabase(one, services)) ? 'it may use a database outside the box' : null
}
