/** A real Swarm of one node or several, each a dockerd of its own (`test/support/lab/swarm-up.sh`): root, Debian's docker.io, iproute2. */
import { execFile, execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { until } from '../until.ts'
import { imageName, makeImage } from './docker.ts'
import { defaultEngine, engines } from './engines.ts'

const run = promisify(execFile)
const lab = join(import.meta.dirname, '../lab')

export interface LabNode {
  socket: string
  hostname: string
  docker: Swarm['docker']
  setAvailability: (availability: 'active' | 'pause' | 'drain') => Promise<string>
  /** Ends its dockerd. After SIGKILL its containers run on. */
  kill: (signal: 'SIGTERM' | 'SIGKILL') => Promise<void>
  restart: () => Promise<void>
}

export interface Swarm {
  /** From 1, which is the manager. */
  node: (number: number) => LabNode
  /** Of the manager. */
  socket: string
  docker: (args: readonly string[], input?: string) => Promise<string>
  get: (path: string) => Promise<unknown>
  /** The id of what was made. */
  create: (path: string, body: unknown) => Promise<string>
  /** Makes an image with a shell, and these programs, on every node: there is no registry. @returns what it is called */
  loadImage: (programs?: readonly string[]) => Promise<string>
  stop: () => Promise<void>
}

/** Whether this machine can run one. */
export const swarmAvailable = (): boolean => {
  try {
    execFileSync('sh', ['-c', 'command -v dockerd && command -v docker && command -v ip && command -v nsenter'], { stdio: 'ignore' })
    return process.getuid?.() === 0
  } catch {
    return false
  }
}

let started = 0

/** Starts the nodes. `swarmAt` gives access to them, also in another process. */
export const launchSwarm = async (nodes = 1, engine = defaultEngine) => {
  const root = mkdtempSync(join(tmpdir(), 'leasehold-swarm-'))
  // Two at a time on one machine need two names and two nets.
  const number = process.pid % 250
  const variables = { DOCKERD: engines[engine], LAB: root, LABNAME: `lt${process.pid}x${started++}n`, LABNET: `10.97.${number}` }
  const environment = { ...process.env, ...variables }
  const stop = async (): Promise<void> => {
    await run('bash', [join(lab, 'swarm-down.sh')], { env: environment })
    rmSync(root, { recursive: true, force: true })
  }
  try {
    await run('bash', [join(lab, 'swarm-up.sh'), String(nodes)], { env: environment, timeout: 150_000 })
  } catch (error) {
    await stop()
    throw error
  }
  return { nodes, variables, stop }
}

export const startSwarm = async (nodes = 1, engine = defaultEngine): Promise<Swarm> => swarmAt(await launchSwarm(nodes, engine))

export const swarmAt = ({ nodes, variables, stop }: Awaited<ReturnType<typeof launchSwarm>>): Swarm => {
  const [root, environment] = [variables.LAB, { ...process.env, ...variables }]
  const socket = join(root, 'n1/docker.sock')
  const dockerAt =
    (at: string): Swarm['docker'] =>
    async (args, input) => {
      const child = run('docker', ['-H', `unix://${at}`, ...args], { maxBuffer: 16 * 1024 * 1024 })
      // A command that reads nothing may be over already; its exit status says how it went.
      child.child.stdin?.on('error', () => {}).end(input ?? '')
      return (await child).stdout
    }
  const loadImage = async (programs: readonly string[] = []): Promise<string> => {
    const folder = mkdtempSync(join(root, 'image-'))
    await makeImage(folder, `unix://${socket}`, programs)
    for (let node = 2; node <= nodes; node++) {
      const script = 'docker -H "$1" save "$3" | docker -H "$2" load -q'
      await run('sh', ['-c', script, 'sh', `unix://${socket}`, `unix://${join(root, `n${node}/docker.sock`)}`, imageName])
    }
    return imageName
  }
  return {
    socket,
    loadImage,
    docker: dockerAt(socket),
    node(which) {
      const at = join(root, `n${which}/docker.sock`)
      const hostname = `${environment.LABNAME}${which}`
      return {
        socket: at,
        hostname,
        docker: dockerAt(at),
        setAvailability: (availability) => dockerAt(socket)(['node', 'update', '--availability', availability, hostname]),
        async kill(signal) {
          const pid = Number(readFileSync(join(root, `n${which}/pid`), 'utf8'))
          process.kill(pid, signal)
          await until(() => !existsSync(`/proc/${pid}/exe`), `node ${which} ends`, 60_000)
        },
        async restart() {
          await run('bash', [join(lab, 'swarm-node.sh'), String(which)], { env: environment })
          await until(() => callJson(at, 'GET', '/info').catch(() => null), `node ${which} answers`, 60_000)
        },
      }
    },
    get: (path) => callJson(socket, 'GET', path),
    create: (path, body) => create(socket, path, body),
    stop,
  }
}

const create = async (socket: string, path: string, body: unknown): Promise<string> => {
  const made = (await callJson(socket, 'POST', path, body)) as { ID?: string; Id?: string }
  return made.ID ?? made.Id ?? ''
}

const callJson = (socketPath: string, method: string, path: string, body?: unknown): Promise<unknown> =>
  new Promise((resolve, reject) => {
    const headers = { 'content-type': 'application/json' }
    const call = request({ socketPath, method, path: `/v1.41${path}`, headers }, (answer) => {
      let text = ''
      answer.setEncoding('utf8').on('data', (part: string) => void (text += part))
      answer.on('end', () =>
        (answer.statusCode ?? 500) < 300 ? resolve(JSON.parse(text)) : reject(new Error(`${path}: ${answer.statusCode} ${text}`)),
      )
    })
    call.on('error', reject).end(body === undefined ? undefined : JSON.stringify(body))
  })
