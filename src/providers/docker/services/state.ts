/** Reads whether a box's services are ready, and their logs. The provider and the client both use it. */
import { createInterface } from 'node:readline'
import { pipeline, Transform } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { runExec } from '../../../lib/docker/exec.ts'
import { frameReader } from '../../../lib/docker/frames.ts'
import { formatDuration } from '../../../lib/duration.ts'
import { errorText } from '../../../lib/redact.ts'
import { type Service, serviceStartMs } from '../../../model/provision/services.ts'
import type { Api, Container } from '../api.ts'
import { note } from '../words.ts'
import { planIn } from './plan.ts'

/** These are in a variable, because views show labels and `ready` may contain a password. */
export const serviceVariable = 'LEASEHOLD_SERVICE'
export interface ServiceNotes {
  image: string
  /** The names of the request's variables. */
  secrets: string[]
  ready?: Service['ready'] | undefined
}

const variableOf = ({ Config }: Container, name: string): string =>
  Config.Env?.find((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1) ?? ''

export const notesOf = (service: Container): ServiceNotes =>
  JSON.parse(variableOf(service, serviceVariable) || '{"secrets":[]}') as ServiceNotes

/** Values such as `1` would garble the log, so a short one is hidden only under a secret's name. */
const secretsOf = (service: Container): string[] =>
  notesOf(service)
    .secrets.flatMap((name) =>
      variableOf(service, name)
        .split(/\r?\n/)
        .filter((line) => line.length >= (/pass|pwd|secret|key|token/i.test(name) ? 1 : 4)),
    )
    .toSorted((a, b) => b.length - a.length)

/** Yields the lines of a service's log, with the values of its variables hidden. */
export async function* readLog(
  api: Api,
  service: Container,
  { tail = 'all', follow = false }: { tail?: number | 'all' | undefined; follow?: boolean | undefined },
  signal: AbortSignal,
): AsyncGenerator<string> {
  const query = { stdout: true, stderr: true, tail, follow }
  const frames = await api.client.stream({
    method: 'GET',
    path: `/containers/${service.Id}/logs`,
    query,
    signal,
    ...(follow && { limitMs: 2 ** 31 - 1 }),
  })
  const take = frameReader((_name, data) => void text.push(data))
  const text: Transform = new Transform({
    transform(chunk: Buffer, _encoding, done) {
      take(chunk)
      done()
    },
  })
  const secrets = secretsOf(service)
  try {
    for await (const line of createInterface({ input: pipeline(frames, text, () => {}) }))
      yield secrets.reduce((shown, secret) => shown.replaceAll(secret, '***'), line)
  } finally {
    frames.destroy()
  }
}

/** Short enough for a lease's stored error. */
const mostLogText = 700

const logEnd = async (api: Api, service: Container, signal: AbortSignal): Promise<string> => {
  try {
    const lines: string[] = []
    for await (const line of readLog(api, service, { tail: 15 }, signal)) if (line.trim() !== '') lines.push(line.trim())
    return lines.length === 0 ? 'Its log is empty' : `Its log ends: ${lines.join(' | ').slice(-mostLogText)}`
  } catch (error) {
    return `Its log could not be read: ${errorText(error)}`
  }
}

/** Null if the service runs. */
export const whyStopped = async (api: Api, name: string, service: Container | null, signal: AbortSignal): Promise<string | null> => {
  if (service === null) return `the container of service ${name} is missing`
  const { Status, ExitCode, OOMKilled } = service.State
  if (Status === 'running') return null
  const end = ['exited', 'stopped'].includes(Status) ? `exited with status ${ExitCode}` : `is ${Status}`
  return `service ${name} ${OOMKilled ? 'ran out of memory' : end}. ${await logEnd(api, service, signal)}`
}

/**
 * Waits about a second for listeners on the ports in its arguments, in hex, and prints those that have none. Databases listen on loopback
 * while they initialise, so that does not count.
 */
const listenScript = `listens() {
  for table in /proc/net/tcp /proc/net/tcp6; do
    [ -r $table ] || continue
    while read -r _ address _ state _; do
      case $state/$address in 0A/??????7F:* | 0A/*FFFF0000??????7F:* | 0A/00000000000000000000000001000000:*) ;; 0A/*:"$1") return 0 ;; esac
    done < $table
  done
  return 1
}
polls=0
for port; do
  until listens "$port"; do
    polls=$((polls + 1))
    [ $polls -le 20 ] && sleep 0.05 || { echo "$port"; break; }
  done
done`

const readyMs = 10_000
const inHex = (port: number): string => port.toString(16).toUpperCase().padStart(4, '0')
const portOf = ({ Config: { Labels } }: Container): number => planIn(Labels).find(({ name }) => name === Labels?.[note.service])?.port ?? 0

const readyProblem = async (api: Api, service: Container, signal: AbortSignal): Promise<string | null> => {
  const { ready } = notesOf(service)
  if (ready === undefined) return null
  const command = typeof ready === 'string' ? ['/bin/sh', '-c', ready] : ready
  const deadline = AbortSignal.timeout(readyMs)
  try {
    const { status } = await runExec(api.client, service.Id, { command }, AbortSignal.any([signal, deadline]))
    return status === 0 ? null : `has not passed its ready check (status ${status})`
  } catch (error) {
    signal.throwIfAborted()
    return `has not passed its ready check (${deadline.aborted ? 'no answer' : errorText(error)})`
  }
}

export type ServicesState = { kind: 'ready' } | { kind: 'starting' | 'failed'; why: string }

export interface BoxServices {
  container: string
  /** The container ids by name. */
  services: Readonly<Record<string, string>>
}

/** @param ageMs how long the services have had to start */
export const checkServices = async (
  api: Api,
  { container, services }: BoxServices,
  ageMs: number,
  signal: AbortSignal,
): Promise<ServicesState> => {
  const running = new Map<string, Container>()
  for (const [name, id] of Object.entries(services)) {
    const service = await api.container(id, signal)
    const why = await whyStopped(api, name, service, signal)
    if (why !== null) return { kind: 'failed', why }
    running.set(name, service as Container)
  }
  const command = ['/bin/sh', '-c', listenScript, 'leasehold', ...[...running.values()].map(portOf).map(inHex)]
  const { status, stdout, stderr } = await runExec(api.client, container, { command, user: '0:0', folder: '/' }, signal)
  if (status !== 0) throw new Error(`cannot read the ports of the box (status ${status}): ${stderr.trim()}`)
  for (const [name, service] of running) {
    const port = portOf(service)
    const problem = stdout.includes(inHex(port))
      ? `does not listen on port ${port} beyond loopback`
      : await readyProblem(api, service, signal)
    if (problem === null) continue
    if (ageMs < serviceStartMs) return { kind: 'starting', why: `service ${name} ${problem} yet` }
    return {
      kind: 'failed',
      why: `service ${name} ${problem} after ${formatDuration(serviceStartMs)}. ${await logEnd(api, service, signal)}`,
    }
  }
  return { kind: 'ready' }
}

/** @returns `starting` if that lasts longer than `waitMs` */
export const awaitServices = async (api: Api, box: BoxServices, waitMs: number, signal: AbortSignal): Promise<ServicesState> => {
  const start = performance.now()
  for (;;) {
    const ageMs = performance.now() - start
    const state = await checkServices(api, box, ageMs, signal)
    if (state.kind !== 'starting' || ageMs > waitMs) return state
    await sleep(Math.min(ageMs / 50, 1000), undefined, { signal })
  }
}
