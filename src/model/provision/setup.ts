/** The `setup` script of a backend or fleet: the shell programs that run it in a box and that wait for its result. */
import { maskSecrets } from '../../lib/redact.ts'
import { quote } from '../../lib/shell-variables.ts'
import { LeaseholdError } from '../errors.ts'
import type { BootVerdict } from './boot.ts'

/** EC2 allows 16 kB of user data, and the guard needs most of it. */
const mostBytes = 4096

/** Null if there is none. @throws LeaseholdError bad_request */
export const checkSetup = (given: unknown, provider: { name: string; runsSetup?: true }): string | null => {
  const refuse = (why: string): never => {
    throw new LeaseholdError('bad_request', `setup: ${why}`)
  }
  if (given == null) return null
  if (!provider.runsSetup) refuse(`provider ${provider.name} cannot run a setup script; omit it, or use docker or a cloud provider`)
  if (typeof given !== 'string' || given.trim() === '' || given.includes('\0')) return refuse('must be the text of a script')
  const bytes = new TextEncoder().encode(given).length
  if (bytes > mostBytes) refuse(`the script has ${bytes} bytes, and at most ${mostBytes} fit; make it download the rest, or use an image`)
  return given
}

export interface Setup {
  /** Holds the files `script`, `pid`, `log` and, at the end, `status`. Its name has the box's ref, so an image of another box cannot have it. */
  folder: string
  /** POSIX sh that runs the script in the foreground. Only its first run in a box does anything. */
  program: string
}

export const setupFolder = (ref: string): string => `/var/tmp/leasehold-setup-${ref}`

export const setupOf = (given: string, ref: string): Setup => {
  const [folder, script] = [setupFolder(ref), given.replaceAll('\r\n', '\n')]
  // The interpreter is started by name, because /var/tmp may be mounted noexec.
  const interpreter = /^#![ \t]*(\S+)[ \t]*(.*\S)?/.exec(script)?.slice(1).filter(Boolean) ?? ['/bin/sh', '-e']
  const program = `umask 022
mkdir -p ${folder} && cd ${folder} && mkdir started || exit 0
echo $$ > pid
unset ${setupVariable}
export HOME="\${HOME:-$(echo ~root)}" DEBIAN_FRONTEND=noninteractive
(printf %s ${quote(script)} > script && cd / && exec ${interpreter.map(quote).join(' ')} ${folder}/script) < /dev/null > log 2>&1
echo $? > status.new && mv status.new status
`
  return { folder, program }
}

export const setupVariable = '_lh_setup'

/** Starts the program in `setupVariable`, if that is set, in the background and as root where possible. */
export const startSetup = `[ -z "$${setupVariable}" ] || (
  set -- /bin/sh -c "$${setupVariable}"
  [ "$(id -u)" = 0 ] || ! sudo -n true || set -- sudo -nH "$@"
  ! command -v setsid || set -- setsid "$@"
  "$@" &
) < /dev/null > /dev/null 2>&1
`

/**
 * `$1`: the folder. Prints `waiting` if the script has not ended yet, then `ended` with its status, `killed` or `unstarted`, then the end
 * of the log. Where the provider failed to start the script, this starts it.
 */
export const awaitSetup = `[ -d "$1/started" ] || { ${startSetup}}
[ -s "$1/status" ] || echo waiting
polls=0 result=
until [ -s "$1/status" ] || [ -n "$result" ]; do
  if [ -s "$1/pid" ]; then
    [ ! -d /proc/1 ] || [ -d "/proc/$(cat "$1/pid")" ] || result=killed
  else
    [ $((polls += 1)) -lt 2400 ] || result=unstarted
  fi
  sleep 0.25 2> /dev/null || sleep 1
done
[ ! -s "$1/status" ] || result=$(cat "$1/status")
echo "ended $result"
[ "$result" = 0 ] || tail -n 20 "$1/log" 2> /dev/null
exit 0
`

/** `$1`: the folder. Like `awaitSetup`, but prints `waiting` and exits instead of waiting. It prints nothing if the script has not started. */
export const readSetup = `[ -s "$1/pid" ] && read -r pid < "$1/pid" || exit 0
result=killed
[ ! -d "/proc/$pid" ] || result=
[ ! -s "$1/status" ] || read -r result < "$1/status"
[ -n "$result" ] || { echo waiting; exit 0; }
echo "ended $result"
[ "$result" = 0 ] || tail -n 3 "$1/log" 2> /dev/null
exit 0
`

/** How long after its create a pool's box waits for a result that cannot be read. */
const unreadMs = 120_000

/**
 * Whether a booted pool box is ready. A running script has no deadline, and an unreadable result is no failure.
 * @param output of `readSetup`; undefined if that could not be run
 */
export const classifySetup = (output: string | undefined, ageMs: number): BootVerdict => {
  if (output?.startsWith('waiting')) return { kind: 'wait' }
  const [, result, log = ''] = /^ended (\w+)\n(.*)/s.exec(output ?? '') ?? []
  if (result === undefined) return { kind: ageMs < unreadMs ? 'wait' : 'ready' }
  if (result === '0') return { kind: 'ready' }
  const end = result === 'killed' ? 'was killed' : `exited with status ${result}`
  // Redact first, because the cut could separate a secret from the word that marks it.
  const lines = maskSecrets(log)
    .trim()
    .replaceAll(/\p{C}+/gu, ' | ')
    .slice(-300)
  return { kind: 'failed', code: 'setup_failed', retry: 'never', why: `its setup script ${end}${lines === '' ? '' : `: ${lines}`}` }
}
