/** Reads one file of a box into memory. */
import type { Readable } from 'node:stream'
import { BoxError, hasCode } from '../errors.ts'
import { type Shell, startScript } from '../script.ts'

const missingStatus = 66

const readScript = `case $1 in '~/'*) set -- "$HOME\${1#'~'}" ;; esac
[ -e "$1" ] || exit ${missingStatus}
[ -f "$1" ] || { echo "$1 is not a regular file" >&2; exit 1; }
cat < "$1"`

/** The box is not trusted, so the limit is enforced here. @throws BoxError file_not_found, transfer_failed */
export const readBoxFile = async (box: Shell, path: string, mostBytes: number): Promise<Buffer> => {
  const tooLarge = new AbortController()
  const chunks: Buffer[] = []
  let size = 0
  const read = (stdout: Readable): Promise<void> =>
    stdout.forEach((chunk: Buffer) => {
      size += chunk.length
      if (size <= mostBytes) chunks.push(chunk)
      else tooLarge.abort(new BoxError('transfer_failed', `${path} has more than ${mostBytes} bytes; download it instead`))
    })
  try {
    await startScript({ ...box, signal: AbortSignal.any([box.signal, tooLarge.signal]) }, readScript, [path]).finish({ read })
  } catch (error) {
    if (hasCode(error, 'script_failed') && error.status === missingStatus)
      throw new BoxError('file_not_found', `${path}: no such file in the box`)
    throw error
  }
  return Buffer.concat(chunks)
}
