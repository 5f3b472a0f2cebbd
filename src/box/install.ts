/** Installs a repository's dependencies after a sync, unless the box already has them. */
import { join } from 'node:path'
import { Writable } from 'node:stream'
import { stripVTControlCharacters } from 'node:util'
import { repositoryRoot } from '../lib/git-root.ts'
import { sha256 } from '../lib/sha256.ts'
import type { Install } from '../model/repo/defaults.ts'
import { startCommand } from './command.ts'
import type { Connection } from './connection.ts'
import type { BoxContext } from './context.ts'
import { BoxError } from './errors.ts'
import { keepTail } from './tail.ts'
import { isProcessBox } from './transport.ts'
import { turnFunctions } from './turns.ts'

/** In the working folder, so that whatever wipes the dependencies there also wipes the record. */
const recordFolder = '.leasehold-install'
const mostOutputBytes = 16_000

/**
 * `$1`: the record's folder. `$2`: a digest of the command. `$3`: the files or patterns, one on a line. Then the command. The files are
 * read in the box and under the lock, because another client may have synced since. The background loop keeps the lock from being taken
 * over. Only the script writes to stdout, once, before it runs the command.
 */
const installScript = `${turnFunctions}
_lh_record=$1 _lh_digest=$2 _lh_files=$3
shift 3
_lh_state() (
  echo "$_lh_digest"
  IFS='
'
  for file in $_lh_files; do
    [ -f "$file" ] || { echo "install.files: $file is not a file in the box; correct the name, or check that it is synced" >&2; exit 1; }
    echo "$file"
    { sha256sum || cksum || cat; } < "$file" 2> /dev/null || exit
  done
)
[ -f "$_lh_record/.gitignore" ] || { mkdir -p "$_lh_record" && echo '*' > "$_lh_record/.gitignore"; } || exit
_lh_take_turn "$_lh_record/turn" || exit
_lh_wanted=$(_lh_state) || exit
[ "$_lh_wanted" != "$(cat "$_lh_record/done" 2> /dev/null)" ] || exit 0
rm -f "$_lh_record/done" || exit
while kill -0 $$ && echo >> "$_lh_turn/alive"; do sleep 2; done > /dev/null 2>&1 &
echo installing
"$@" >&2 || exit
mkdir -p "$_lh_record" && printf '%s\\n' "$_lh_wanted" > "$_lh_record/done"`

/**
 * Runs at the repository's root. Parallel callers wait for one install.
 * @throws BoxError install_failed with the end of the output, a command's failure, or the reason of `signal`
 */
export const installIfChanged = async (
  { folder, reporter }: BoxContext,
  connection: Connection,
  { run, files }: Install,
  { variables, signal }: { variables: Record<string, string>; signal: AbortSignal },
): Promise<void> => {
  const { access } = connection
  const command = Array.isArray(run) ? run : ['sh', '-ec', run]
  const name = JSON.stringify(Array.isArray(run) ? run.join(' ') : run)
  const record = isProcessBox(access) ? join(access.folder, 'home', recordFolder) : recordFolder
  const output = keepTail(mostOutputBytes)
  let hasStarted = false
  const stdout = new Writable({
    write(chunk: Buffer, _encoding, done) {
      hasStarted = true
      if (chunk.includes('\n')) reporter.info(`installing dependencies with ${name}`)
      done()
    },
  })
  const { result } = startCommand(connection, {
    words: ['/bin/sh', '-c', installScript, 'install', record, sha256(JSON.stringify(command)), files.join('\n'), ...command],
    variables,
    subfolder: isProcessBox(access) ? repositoryRoot(folder) : '',
    stdio: { stdin: null, stdout, stderr: output.stream },
    signal,
  })
  connection.prepareCommand()
  const { status, problem, failure } = await reporter.during('install', result)
  if (failure?.code !== 'kill_failed') signal.throwIfAborted()
  if (failure) throw new BoxError(failure.code, `the result of the install ${name} is unknown: ${problem}`)
  if (status === 0) return
  const outcome = hasStarted ? `failed with status ${status}` : 'was not started'
  const why = `the install ${name} ${outcome}${problem === null ? '' : ` (${problem})`}`
  const text = stripVTControlCharacters(output.text()).trimEnd()
  throw new BoxError('install_failed', text === '' ? why : `${why}:\n${output.isCut() ? '...' : ''}${text}`, { why, status })
}
