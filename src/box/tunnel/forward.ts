/**
 * Carries a TCP connection to a port on a box's loopback interface, over the streams of a helper script. That needs no feature of the
 * provider, and reaches a server that listens only on localhost.
 */
import type { Socket } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { quote } from '../../lib/shell-variables.ts'
import { type Box, inBox } from '../script.ts'

const inPerl = `use IO::Socket::IP;
sub dial { IO::Socket::IP->new(PeerHost => $_[0], PeerPort => $ARGV[0], GetAddrInfoFlags => 0) }
sub copy { while (sysread $_[0], $data, 65536) { print { $_[1] } $data or last } }
$socket = dial("127.0.0.1") || dial("::1") || exit 7;
$| = 1;
if ($child = fork) { copy($socket, \\*STDOUT); kill 9, $child } else { copy(\\*STDIN, $socket); shutdown $socket, 1 }`

/** The socket is on 0 and 1, the client on 3 and 4. A shell cannot half-close a socket, so it is closed soon after the client's input ends. */
const inShell = `exec 5<&0 2> /dev/null
cat <&5 >&4 &
down=$!
{ cat <&3; sleep 2; kill $down; } 4>&- &
wait $down
kill $!
exit 0`

const relays = {
  perl: `exec perl -e ${quote(inPerl)} "$1"`,
  bash: `exec bash --norc -c '{ exec 5<> "/dev/tcp/127.0.0.1/$1" || exec 5<> "/dev/tcp/::1/$1"; } 2> /dev/null || exit 7
exec /bin/sh -c "$0" 3<&0 4>&1 <&5 >&5' ${quote(inShell)} "$1"`,
  busybox: `for host in 127.0.0.1 ::1; do busybox nc $host "$1" -e /bin/sh -c ${quote(inShell)} 3<&0 4>&1 2> /dev/null && exit; done; exit 7`,
}
export type Relay = keyof typeof relays

const findScript = `if perl -MIO::Socket::IP -e 1; then printf perl
elif command -v bash > /dev/null; then printf bash
elif busybox nc --help 2>&1 | grep -q ' PROG'; then printf busybox; fi 2> /dev/null`

/** Null if the box has no program that can open a connection. */
export const findRelay = async (box: Box): Promise<Relay | null> => {
  const name = await inBox(box, findScript)
  return Object.hasOwn(relays, name) ? (name as Relay) : null
}

/** Resolves when the connection has ended. @param socket must allow half-open connections */
export const forward = async (box: Box, relay: Relay, port: number, socket: Socket): Promise<void> => {
  await inBox(box, relays[relay], [String(port)], { input: socket, read: (stdout) => pipeline(stdout, socket) }).catch((error: Error) => {
    throw error.message === 'exit status 7' ? new Error('nothing is listening on it') : error
  })
}
