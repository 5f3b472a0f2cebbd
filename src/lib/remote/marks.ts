/**
 * ssh exits with 255 for a lost connection, for a command that exited with 255 and for one that a signal ended. It also stays open while
 * a background process holds the output. So a wrapper on the machine reports the command's start and end inside the output, in marks.
 */
import { lookUpCommand } from '../shell-lookup.ts'
import { readProfile } from '../shell-profile.ts'
import { quote } from '../shell-variables.ts'
import type { CommandSpec } from './transport.ts'

/** Carries a command that has a terminal. The sshd of Debian and Ubuntu accepts `LC_*` by default, and the user data adds it elsewhere. */
export const variablesName = 'LC_LEASEHOLD'

/** No text contains this byte, so the end of a chunk rarely has to be held back as the possible start of a mark. */
const lead = 0xf8

/** A shell command that prints a mark. The shell expands `tag` and `value`. */
export const markCommand = (tag: string, value: string): string => `printf '\\${lead.toString(8)}%s%08d' "${tag}" "${value}"`

/** One line of shell text, which the wrapper evaluates. It never travels as an argument, which a service may log. */
export const commandText = ({ words, variables, folder }: Omit<CommandSpec, 'stdio'>): string => {
  const word = (text: string): string => quote(text).replaceAll('\n', `'"$_lh_newline"'`)
  const exports = Object.entries(variables).map(([name, value]) => `export ${name}=${word(value)}; `)
  return `_lh_folder=${word(folder)}; _lh_variables() { ${exports.join('')}:; }; set -- ${words.map(word).join(' ')}`
}

/**
 * `$1`: a random tag. Runs the `commandText` in `_lh_command`, or else on the first line of stdin, so a session can be opened before its
 * command is known. It marks its pid on stdout, and the exit status on both outputs. It must be a process group leader, and outlives the
 * signals that are sent to that group. Its own stderr is closed to notices such as "Killed".
 */
export const wrapperScript = `
_lh_tag=$1 _lh_newline='
'
unset ${variablesName}
_lh_mark() { ${markCommand('$_lh_tag', '$1')}; }
trap : INT QUIT TERM HUP USR1 USR2 PIPE
exec 3>&2 2> /dev/null
(
  exec 2>&3 3>&-
  _lh_mark $$
  [ -n "\${_lh_command+set}" ] || IFS= read -r _lh_command || exit 125
  if [ -z "$_lh_command" ]; then
    echo 'leasehold: the variable ${variablesName} did not arrive; check AcceptEnv in sshd_config' >&2
    exit 125
  fi
  eval "$_lh_command"
  cd -- "$_lh_folder" 2> /dev/null || { mkdir -p -- "$_lh_folder" && cd -- "$_lh_folder"; } || exit 125
${readProfile}
  _lh_variables
${lookUpCommand}
  exec "$@"
)
_lh_status=$?
[ -t 3 ] || _lh_mark "$_lh_status" >&3
_lh_mark "$_lh_status"
exit "$_lh_status"
`

const digits = 8

/** Splits a stream into data and the numbers in its marks. Call the result with each chunk, and with null to flush what it held back. */
export const markReader = (
  tag: string,
  onData: (data: Buffer) => void,
  onMark: (value: number) => void,
): ((chunk: Buffer | null) => void) => {
  const prefix = Buffer.concat([Buffer.of(lead), Buffer.from(tag)])
  const length = prefix.length + digits
  let held: Buffer = Buffer.alloc(0)
  return (chunk) => {
    let rest = chunk ?? held
    if (chunk !== null && held.length > 0) rest = Buffer.concat([held, chunk])
    for (let at = rest.indexOf(prefix); at !== -1 && at + length <= rest.length; at = rest.indexOf(prefix)) {
      onData(rest.subarray(0, at))
      onMark(Number(rest.toString('latin1', at + prefix.length, at + length)))
      rest = rest.subarray(at + length)
    }
    const last = rest.lastIndexOf(lead)
    const tail = rest.subarray(last, last + prefix.length)
    const cut = chunk !== null && last !== -1 && tail.equals(prefix.subarray(0, tail.length)) ? last : rest.length
    held = rest.subarray(cut)
    onData(rest.subarray(0, cut))
  }
}
