/**
 * Runs commands in a sandbox. Daytona's gateway relays only the bytes of stdin and stdout. It drops stderr and the end of the input, does
 * not report the real exit status, and gives a command neither a terminal nor a process group. So the input is sent in frames, a second
 * session reads stderr and the status from a FIFO, and `setsid` or `script` starts the command.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { PassThrough, Transform } from 'node:stream'
import { markCommand, markReader } from '../../lib/remote/marks.ts'
import type { TransportOptions } from '../../lib/remote/transport.ts'
import { quote } from '../../lib/shell-variables.ts'
import type { Exec, ExecAccess, ExecChannel } from '../cloud/exec.ts'
import { openGateway, type Session } from './gateway.ts'

/** How long the start mark may arrive after the command's own session has closed. */
const lateStartMs = 5000

/** Each frame is a length on its own line, then that many bytes. Length 0 ends the input. */
const frames = (): Transform =>
  new Transform({
    transform: (chunk: Buffer, _encoding, done) =>
      done(null, chunk.length > 0 ? Buffer.concat([Buffer.from(`${chunk.length}\n`), chunk]) : ''),
    flush: (done) => done(null, '0\n'),
  })

/** The dd of Rust coreutils buffers stdout and drops short writes to it, but not to a named file. A FIFO could block its open. */
const unframe = 'while read -r size && [ "$size" -gt 0 ] && dd bs="$size" count=1 iflag=fullblock of=/dev/fd/1; do :; done | cat'

const start = (session: Session, words: string[], tty: boolean): ExecChannel => {
  const tag = randomBytes(12).toString('hex')
  const files = `/tmp/.leasehold-${tag}`
  const command = words.map(quote).join(' ')
  const { columns, rows } = process.stdout
  const inTerminal = `tty > ${files}.tty; stty cols ${columns} rows ${rows}; exec ${command}`
  const launch = tty ? `script -qec ${quote(inTerminal)} /dev/null` : `setsid ${command}`
  // Either session may come first. Opening the FIFO waits for the other.
  const makeFifo = `mkfifo -m 600 ${files}.err 2> /dev/null`
  const side = session(`${makeFifo}; exec cat ${files}.err`)
  const main = session(`${makeFifo}; mkfifo -m 600 ${files}.in || exit
exec 2> ${files}.err 3<&0
(${unframe}) <&3 > ${files}.in 2> /dev/null &
exec < ${files}.in 3<&-
rm -f ${files}.in ${files}.err
${markCommand(tag, '0')} >&2
${launch}
status=$?
rm -f ${files}.tty
${markCommand(tag, '$status')} >&2`)

  const stdin = frames()
  if (main.stdin) stdin.pipe(main.stdin.on('error', () => {}))
  const stderr = new PassThrough()
  /** The start mark, then the exit status. */
  const marks: number[] = []
  const onData = (data: Buffer): void => void (data.length > 0 && !stderr.write(data) && side.stdout.pause())
  const read = markReader(tag, onData, (value) => void marks.push(Number(value)))
  stderr.on('drain', () => side.stdout.resume())
  side.stdout.on('data', read).on('close', () => (read(null), stderr.end()))
  for (const one of [main, side]) one.stderr?.resume()
  // If the reader leaves early, closing the session is the only way to tell the command.
  main.stdout.on('close', () => main.stdout.readableEnded || main.close())
  void main.closed.then(() => setTimeout(() => marks.length > 0 || side.close(), lateStartMs).unref())
  void side.closed.then(() => marks.length > 1 || main.close())
  return {
    stdin,
    stdout: main.stdout,
    stderr,
    closed: Promise.all([main.closed, side.closed, once(stderr, 'end')]).then(() => marks[1] ?? null),
    close: () => [main, side].forEach((one) => one.close()),
    resize: (width, height) => void session(`stty cols ${width} rows ${height} < "$(cat ${files}.tty)"`),
  }
}

export const connectToSandbox = async (access: ExecAccess, options: TransportOptions): Promise<Exec> => {
  const session = openGateway(access, options)
  return (words, tty) => Promise.resolve(start(session, words, tty))
}
