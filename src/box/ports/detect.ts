/** `--port auto`: finds the ports on which a command's own processes listen. */
import { spawn } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { listeningPorts, processesOf } from '../../model/repo/listeners.ts'
import type { Connection } from '../connection.ts'
import { channelOf } from '../local-command.ts'
import { type Shell, startDialogue } from '../script.ts'
import { isProcessBox } from '../transport.ts'

/** Each line of input has the folders of descriptors to list. An empty one asks for the processes. */
const script = `[ -r /proc/net/tcp ] || { echo 'it has no /proc/net/tcp' >&2; exit 1; }
while read -r folders; do
  if [ -z "$folders" ]; then cat /proc/[0-9]*/stat; else cat /proc/net/tcp /proc/net/tcp6; printf '\\0'; ls -l $folders; fi 2> /dev/null
  printf %s "$1"
done`

/** The command of a process box is known by its id on this machine. */
const shellOf = (connection: Connection, signal: AbortSignal): Shell => {
  if (!isProcessBox(connection.access)) return { ...connection.shell(signal), folder: null }
  const open: Shell['open'] = ([program = '', ...words]) => Promise.resolve(channelOf(spawn(program, words, { cwd: '/', detached: true })))
  return { open, folder: null, isLocal: true, signal }
}

const soonMs = 300
const rarelyMs = 3000
/** A command that has not listened after so many looks is probably no server. */
const mostQuickLooks = 400

/** Yields each port once. One that closes before the next look, as in a test, is left out. @throws if the box cannot tell */
export async function* detectPorts(connection: Connection, leader: number, signal: AbortSignal): AsyncGenerator<number> {
  const dialogue = startDialogue(shellOf(connection, signal), script)
  const ask = async (line: string): Promise<string> => {
    dialogue.input.write(`${line}\n`)
    return (await dialogue.reply()).toString()
  }
  const found = new Set<number>()
  let candidates: number[] = []
  try {
    for (let looks = 0; ; looks += 1) {
      const folders = processesOf(leader, await ask('')).map((pid) => `/proc/${pid}/fd`)
      const [tables = '', descriptors = ''] = folders.length === 0 ? [] : (await ask(folders.join(' '))).split('\0')
      const ports = listeningPorts(tables, descriptors).filter((port) => !found.has(port))
      for (const port of ports.filter((one) => candidates.includes(one))) {
        found.add(port)
        yield port
      }
      candidates = ports.filter((port) => !found.has(port))
      const isExpecting = candidates.length > 0 || (found.size === 0 && looks < mostQuickLooks)
      await sleep(isExpecting ? soonMs : rarelyMs, undefined, { signal })
    }
  } finally {
    dialogue.cancel()
  }
}
