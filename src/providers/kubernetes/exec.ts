/** Starts commands in a pod over the API server's WebSocket protocol, in which the first byte of a message names its stream. */
import type { EventEmitter } from 'node:events'
import { Readable, Writable } from 'node:stream'
import { redact } from '../../lib/redact.ts'
import { collect, inputEndsName, shellWords } from '../../lib/remote/marks.ts'
import { watchSilence } from '../../lib/remote/silence.ts'
import { CloudError } from '../cloud/errors.ts'
import type { Exec } from '../cloud/exec.ts'
import { clientPackage, type Credentials, type KubeConfig } from './credentials.ts'
import { roleAdvice } from './errors.ts'
import { ensureHome, uidVariable } from './pod.ts'
import { container } from './resources.ts'

const stream = { stdin: 0, stdout: 1, stderr: 2, status: 3, resize: 4, close: 255 } as const

/** Earlier versions cannot close stdin. */
const protocol = 'v5.channel.k8s.io'

const connectMs = 60_000
/** Below this, a slow reader does not pause the connection. */
const bufferedBytes = 2 ** 20
/** More input than a pipe holds can block the server, which then answers no ping. */
const pipeBytes = 60_000

interface Socket extends EventEmitter {
  protocol: string
  isPaused: boolean
  send(data: Buffer, done?: (error?: Error | null) => void): void
  ping(): void
  pause(): void
  resume(): void
  terminate(): void
}

type HandlerConfig = Pick<KubeConfig, 'getCurrentCluster' | 'applyToHTTPSOptions'>

interface Handler {
  connect(path: string, onText: null, onData: (from: number, data: Buffer) => boolean): Promise<Socket>
}

interface ExecStatus {
  status?: string
  message?: string
  details?: { causes?: { reason?: string; message?: string }[] }
}

const exitStatusOf = ({ status, details }: ExecStatus): number | null => {
  const code = details?.causes?.find(({ reason }) => reason === 'ExitCode')?.message
  return status === 'Success' ? 0 : code === undefined ? null : Number(code)
}

/** A runtime that could not start the program says so only in text. After any other failure, the program may be running. */
const notStarted = /OCI runtime exec failed/
const cannotExecuteStatus = 126

/** Exec takes no UID precondition, so the command checks the UID itself in case the pod was replaced since it was read. */
const samePod = `[ "$${uidVariable}" = "$0" ] || { echo 'another pod now has this name' >&2; exit 125; }; unset ${uidVariable}; ${ensureHome}; export ${inputEndsName}=1; exec "$@"`

/** The server's errors quote the kubelet's URL, whose query is the whole command. */
const withoutCommand = (message: string): string => message.replace(/\?command=[^\s"]*/g, '')

export const execIn = async ({ kube, namespace }: Credentials, pod: string, uid: string): Promise<Exec> => {
  const { WebSocketHandler } = (await import(`${clientPackage}/dist/web-socket-handler.js`)) as {
    WebSocketHandler: new (kube: HandlerConfig) => Handler
  }
  const withTimeout: HandlerConfig = {
    getCurrentCluster: () => kube.getCurrentCluster(),
    applyToHTTPSOptions: (options) => kube.applyToHTTPSOptions(Object.assign(options, { handshakeTimeout: connectMs })),
  }
  const exec: Exec = async (words, tty) => {
    const query = new URLSearchParams({ container, stdin: 'true', stdout: 'true', stderr: String(!tty), tty: String(tty) })
    for (const word of ['/bin/sh', '-c', samePod, uid, ...words]) query.append('command', word)
    let socket: Socket | null = null
    const output = (): Readable =>
      new Readable({ highWaterMark: bufferedBytes, read: () => socket?.resume() }).on('close', () => socket?.resume())
    const [stdout, stderr] = [output(), output()]
    let status: number | null = null
    const receive = (from: number, data: Buffer): boolean => {
      const to = from === stream.stdout ? stdout : from === stream.stderr ? stderr : null
      if (data.length === 0) return true
      if (to && !to.destroyed && !to.push(data)) socket?.pause()
      if (from !== stream.status) return true
      const said = JSON.parse(data.toString()) as ExecStatus
      status = exitStatusOf(said)
      if (status === null) stderr.push(`${withoutCommand(redact(said.message ?? ''))}\n`)
      if (status === null && notStarted.test(said.message ?? '')) status = cannotExecuteStatus
      return true
    }
    const path = `/api/v1/namespaces/${namespace}/pods/${pod}/exec?${query.toString()}`
    const opened = await new WebSocketHandler(withTimeout).connect(path, null, receive).catch(({ message = '' }: { message?: string }) => {
      const denied = `permission "get pods/exec" or "create pods/exec" is missing in namespace ${namespace}. ${roleAdvice}`
      const isDenied = message.endsWith(': 403')
      throw new CloudError(
        isDenied ? 'denied' : 'failed',
        'exec',
        `cannot run a command in pod ${pod}: ${isDenied ? denied : redact(message)}`,
      )
    })
    socket = opened
    if (opened.protocol !== protocol) throw new Error(`the cluster does not support ${protocol} for exec. Use Kubernetes 1.30 or later`)
    const send = (to: number, data: Buffer, done?: () => void): void => opened.send(Buffer.concat([Buffer.of(to), data]), () => done?.())
    let sentBytes = 0
    const askAside = async (): Promise<void> => {
      const { status: answer } = await collect(await exec(shellWords(':'), false), '', AbortSignal.timeout(connectMs))
      if (answer === 0) silence.heard()
    }
    const silence = watchSilence({
      isPaused: () => opened.isPaused,
      // Pings also keep load balancers from dropping an idle connection.
      probe() {
        opened.ping()
        if (sentBytes > pipeBytes) askAside().catch(() => {})
      },
      onSilent: () => opened.terminate(),
    })
    opened.on('message', silence.heard).on('pong', silence.heard)
    const outputs = tty ? [stdout] : [stdout, stderr]
    const ended = outputs.map((one) => new Promise((resolve) => one.on('close', resolve)))
    opened.on('close', () => {
      silence.stop()
      for (const one of outputs) one.push(null)
    })
    return {
      stdin: new Writable({
        write(data: Buffer, _encoding, done) {
          sentBytes += data.length
          send(stream.stdin, data, done)
        },
        // With a terminal, closing the input would end the session.
        final: (done) => (tty ? done() : send(stream.close, Buffer.of(stream.stdin), done)),
      }),
      stdout,
      stderr: tty ? null : stderr,
      closed: Promise.all([new Promise((resolve) => opened.on('close', resolve)), ...ended]).then(() => status),
      keepsOutputOpen: true,
      blocksAfterClose: true,
      close: () => opened.terminate(),
      resize: (Width, Height) => send(stream.resize, Buffer.from(JSON.stringify({ Width, Height }))),
    }
  }
  return exec
}
