/** A root shell in a running direct box. It runs the label reads and writes of one run, each of which would otherwise cost an exec. */
import type { Socket } from 'node:net'
import { unlessAborted } from '../../lib/deadline.ts'
import { readOutput, startExec } from '../../lib/docker/exec.ts'
import { hex } from '../../lib/ids.ts'
import { quote } from '../../lib/shell-variables.ts'
import { largestGuardFile } from '../../model/direct/guard-files.ts'
import type { Api } from './api.ts'

export interface ScriptResult {
  status: number
  /** With its errors. */
  output: string
}

export interface LabelShell {
  /** One script at a time. @returns null if the shell has ended. @throws on abort, which also ends it */
  run(script: string, words: readonly string[], signal: AbortSignal): Promise<ScriptResult | null>
  /** Leaves the shell open for a while, for the next `takeShell`. It keeps no process alive. */
  putBack(): void
  close(): void
}

const idleMs = 10_000
const mostOutput = 4 * largestGuardFile

const idleShells = new WeakMap<Api, Map<string, LabelShell>>()

const openShell = async (api: Api, container: string, idle: Map<string, LabelShell>, signal: AbortSignal): Promise<LabelShell> => {
  const { stream } = await startExec(api.client, container, { command: ['/bin/sh'], user: '0:0', folder: '/', stdin: true }, signal)
  // An SSH connection has few sessions, so none is left open.
  const socket = api.client.address.kind === 'ssh' ? null : (stream as Socket)
  const mark = hex(12)
  const lastLine = new RegExp(`${mark} (\\d+)\n`)
  let output = ''
  let answer = Promise.withResolvers<ScriptResult | null>()
  let expiry: NodeJS.Timeout | undefined
  const close = (): void => {
    clearTimeout(expiry)
    if (idle.get(container) === shell) idle.delete(container)
    stream.destroy()
    answer.resolve(null)
  }
  const shell: LabelShell = {
    async run(script, words, limit) {
      if (stream.destroyed) return null
      clearTimeout(expiry)
      socket?.ref()
      output = ''
      answer = Promise.withResolvers()
      // The shell parses the whole subshell first, so it runs no part of a request that was cut short.
      stream.write(`(set -- ${words.map(quote).join(' ')}\n${script}\n) < /dev/null 2>&1; echo "${mark} $?"\n`)
      return unlessAborted(answer.promise, limit).catch((error: unknown) => {
        close()
        throw error
      })
    },
    putBack() {
      if (socket === null || stream.destroyed || idle.has(container)) return close()
      socket.unref()
      expiry = setTimeout(close, idleMs).unref()
      idle.set(container, shell)
    },
    close,
  }
  stream.on('error', close)
  void readOutput(stream, {}, (_name, data) => {
    output += data.toString()
    const end = lastLine.exec(output)
    if (end) answer.resolve({ status: Number(end[1]), output: output.slice(0, end.index) })
    if (output.length > mostOutput) close()
  }).then(close)
  return shell
}

/** A box that is stopped waits for its processes. */
export const closeIdleShell = (api: Api, container: string): void => idleShells.get(api)?.get(container)?.close()

/** The caller has the shell to itself, until it closes it or puts it back. @throws as `startExec` */
export const takeShell = async (api: Api, container: string, signal: AbortSignal): Promise<LabelShell> => {
  const idle = idleShells.get(api) ?? new Map<string, LabelShell>()
  idleShells.set(api, idle)
  const shell = idle.get(container)
  idle.delete(container)
  return shell ?? (await openShell(api, container, idle, signal))
}
