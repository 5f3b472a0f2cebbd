/**
 * Carries a TCP connection to a port on a box's loopback interface, over the streams of a script. That needs no feature of the provider,
 * and reaches a server that listens only on localhost. A script's stdout ends only with the script, so when the server stops sending, the
 * script prints on stderr how many bytes it has sent.
 *
 * A relay first reads the port from its input, and acknowledges it with one byte. So it can start before there is a connection to carry.
 */
import type { Socket } from 'node:net'
import { PassThrough, type Readable, type Writable } from 'node:stream'
import { quote } from '../../lib/shell-variables.ts'
import { BoxError, hasCode } from '../errors.ts'
import { runScript, type Shell } from '../script.ts'

const refusedStatus = 7

/** The input comes in frames, and an empty one ends the client's data. So the end of the input means that the client is gone. */
const inPerl = `use IO::Socket::IP;
sub dial { IO::Socket::IP->new(PeerHost => $_[0], PeerPort => $port, GetAddrInfoFlags => 0) }
binmode $_ for STDIN, STDOUT;
$| = 1;
$port = <STDIN> or exit;
chomp $port;
print ".";
$socket = dial("127.0.0.1") || dial("::1") || exit ${refusedStatus};
$SIG{PIPE} = "IGNORE";
defined($child = fork) or die "fork: $!";
unless ($child) {
  $sent = 0;
  while ($size = sysread $socket, $data, 65536) { print $data or exit; $sent += $size }
  print STDERR "_lh_sent $sent\\n";
  exit;
}
while (read(STDIN, $head, 4) == 4) {
  unless ($size = unpack "N", $head) { shutdown $socket, 1; next }
  read(STDIN, $data, $size) == $size or last;
  print $socket $data or waitpid($child, 0), exit;
}
kill 9, $child;
waitpid $child, 0;`

/**
 * The socket is on 0 and 1, the client on 3 and 4, and stderr on 6. A shell cannot half-close a socket, so it is closed soon after the
 * client's input ends. The copy of the output goes through a pipe of this script's own, because only that can be opened by name.
 */
const inShell = `exec 5<&0 2> /dev/null
{
  { sh -c 'echo $$ >&7; exec tee /dev/fd/8' <&5 | { sent=$(wc -c); echo "_lh_sent $((sent))" >&6; }; } 8>&1 | cat >&4
} 7>&1 | {
  read -r down
  cat <&3 >&5
  for _ in 1 2 3 4 5 6 7 8 9 10; do kill -0 "$down" && sleep 0.2 || break; done
  kill "$down"
}
exit 0`

const readPort = 'read -r port || exit 0; printf .'

const relays = {
  perl: `exec perl -e ${quote(inPerl)}`,
  bash: `${readPort}
exec bash --norc -c '{ exec 5<> "/dev/tcp/127.0.0.1/$1" || exec 5<> "/dev/tcp/::1/$1"; } 2> /dev/null || exit ${refusedStatus}
exec /bin/sh -c "$0" 3<&0 4>&1 6>&2 <&5 >&5' ${quote(inShell)} "$port"`,
  busybox: `${readPort}
for host in 127.0.0.1 ::1; do busybox nc $host "$port" -e /bin/sh -c ${quote(inShell)} 3<&0 4>&1 6>&2 2> /dev/null && exit; done
exit ${refusedStatus}`,
}
export type Relay = keyof typeof relays

const findScript = `if perl -MIO::Socket::IP -e 1; then printf perl
elif ! { command -v tee && command -v wc && command -v cat; } > /dev/null; then :
elif command -v bash > /dev/null; then printf bash
elif busybox nc --help 2>&1 | grep -q ' PROG'; then printf busybox; fi 2> /dev/null`

/** Null if the box has no program that can open a connection. */
export const findRelay = async (shell: Shell): Promise<Relay | null> => {
  const name = await runScript(shell, findScript)
  return Object.hasOwn(relays, name) ? (name as Relay) : null
}

export const nothingListens = (): BoxError => new BoxError('tunnel_failed', 'nothing is listening on it')

const frame = (data: Buffer): Buffer => {
  const size = Buffer.alloc(4)
  size.writeUInt32BE(data.length)
  return Buffer.concat([size, data])
}

const sendInput = (relay: Relay, socket: Socket, input: Writable): void => {
  const end = (): void => void input.end()
  const endData = (): void => (relay === 'perl' ? void input.write(frame(Buffer.alloc(0))) : end())
  input.on('drain', () => socket.resume())
  socket.on('data', (data: Buffer) => input.write(relay === 'perl' ? frame(data) : data) || socket.pause())
  socket.on('end', endData).on('close', end)
  if (socket.destroyed) end()
  else if (socket.readableEnded) endData()
}

export interface StartedRelay {
  state: 'starting' | 'running' | 'ended'
  /**
   * Carries one connection, and resolves when that has ended.
   * @param socket must allow half-open connections
   * @param onAccept called when the relay has answered. Until then the socket is unread, so after a failure another relay can carry it
   */
  carry(port: number, socket: Socket, onAccept?: () => void): Promise<void>
  /** Ends a relay that has not accepted a connection. */
  cancel(): void
}

export const startRelay = (shell: Shell, relay: Relay): StartedRelay => {
  const input = new PassThrough().on('error', () => {})
  const cancelling = new AbortController()
  const signal = AbortSignal.any([shell.signal, cancelling.signal])
  let accept: (() => Socket) | undefined
  let client: Socket | undefined
  let [received, sent] = [0, Infinity]
  const endIfComplete = (): void => void (received >= sent && client?.end())
  const onErrors = (text: string): void => {
    sent = Number(/^_lh_sent (\d+)\n/m.exec(text)?.[1] ?? Infinity)
    endIfComplete()
  }
  const read = async (stdout: Readable): Promise<void> => {
    for await (const chunk of stdout as AsyncIterable<Buffer>) {
      if (signal.aborted) return
      const data = client ? chunk : chunk.subarray(1)
      client ??= accept?.()
      if (client?.writable) await new Promise((resolve) => client?.write(data, resolve))
      received += data.length
      endIfComplete()
    }
  }
  const onStart = (): void => {
    if (started.state === 'starting') started.state = 'running'
  }
  const ending = runScript({ ...shell, signal, folder: null, mode: 'stream' }, relays[relay], [], { input, read, onStart, onErrors })
  void Promise.allSettled([ending]).then(() => {
    started.state = 'ended'
  })
  const started: StartedRelay = {
    state: 'starting',
    cancel: () => cancelling.abort(),
    async carry(port, socket, onAccept) {
      accept = () => {
        onAccept?.()
        sendInput(relay, socket, input)
        return socket
      }
      input.write(`${port}\n`)
      await ending.catch((error: unknown) => {
        throw hasCode(error, 'script_failed') && error.status === refusedStatus ? nothingListens() : error
      })
      if (!client) throw new BoxError('box_unreachable', 'the box did not answer')
      socket.destroySoon()
    },
  }
  return started
}
