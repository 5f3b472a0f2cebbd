/** Finds downloaded files that an earlier use of a box left there. */
import { someOf } from '../../lib/counted.ts'
import { messageOf } from '../../client/errors.ts'
import { runScript, type Shell } from '../script.ts'

/** The time of a file's last change, which no program can set, as text that sorts by time. No path contains `//`. */
const statOptions = `export TZ=UTC0
if stat -c %s / > /dev/null 2>&1; then set -- -L -c '%z|%n//'; else set -- -L -f '%Fc|%N//'; fi`

/** Shell code that prints a file's time and a `|`, or nothing. @param file quoted for the shell */
export const changeTimeOf = (file: string): string => `${statOptions}\nstat "$@" ${file} 2> /dev/null`

/** The box's time, as its working folder's file system records it. Empty if that folder is not writable. */
export const fileTimeNow = async (box: Shell): Promise<string> => {
  const output = await runScript(box, `${statOptions}\nfile=.leasehold-copy.$$; true > $file && stat "$@" $file; rm -f $file`)
  return output.split('|')[0] ?? ''
}

/** @param since from `fileTimeNow`, before the command */
export const staleWarning = async (box: Shell, paths: readonly string[], since: string): Promise<string[]> => {
  if (paths.length === 0) return []
  try {
    const output = await runScript(box, `${statOptions}\nxargs -0 stat "$@"`, [], { input: paths.map((path) => `./${path}\0`).join('') })
    const stale = [...output.matchAll(/^(.*?)\|\.\/(.*?)\/\/\n/gms)].flatMap(([, time = '', path = '']) => (time < since ? [path] : []))
    return stale.length === 0
      ? []
      : [`this command did not write these downloaded files, which were in the box before it: ${someOf(stale)}`]
  } catch (error) {
    return [`could not check whether this command wrote the downloaded files: ${messageOf(error)}`]
  }
}
