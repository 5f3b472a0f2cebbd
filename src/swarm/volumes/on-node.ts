/**
 * The code that runs against one node's Engine: inside the controller if it can reach that Engine, otherwise as a job's program.
 *
 * The job gets the source text of these functions, so it needs no Leasehold image and always matches the controller's version. They may
 * therefore use only each other and the globals of Node.js, and each must be listed in `programText`.
 */
import type { NodeVolume } from '../model/sweep/node-volumes.ts'

export interface VolumeTarget {
  nodeId: string
  name: string
  /** From the listing. A volume has no id, so this tells it from one recreated under the same name. */
  createdAt: string
  /** It has the stack label but no ownership label. */
  adopted?: true
}

type Label = readonly [key: string, value: string]

export interface NodeRequest {
  uid: Label
  stack: Label
  /** A listing reports these volumes, and all that have either label. */
  names: readonly string[]
  /** The volumes to delete; null for a listing. */
  doomed: readonly VolumeTarget[] | null
}

export type Deletion = { kind: 'accepted' | 'gone'; requestId: null } | { kind: 'blocked'; by: string } | { kind: 'changed'; why: string }

export interface NodeReport {
  /** The node's volumes, after any deletions. */
  volumes: NodeVolume[]
  deletions: { name: string; outcome: Deletion }[]
}

export interface NodePort {
  /** @throws an error with a `status` if the Engine refuses */
  call(method: 'GET' | 'DELETE', path: string, query?: Record<string, string>): Promise<unknown>
  pause(ms: number): Promise<void>
  /**
   * Called just before each deletion.
   * @returns why the volume must stay after all; null if it may be deleted
   * @throws if deleting is no longer allowed
   */
  check(volume: string): Promise<string | null>
}

type Labelled = { Labels?: Record<string, string> | null }
type Listing = { Volumes: (Labelled & { Name: string; Driver: string; CreatedAt?: string })[] | null; Warnings?: string[] | null }
type Container = Labelled & { Id: string; Names?: string[]; Mounts?: { Name?: string }[] | null }

const listOnNode = async (port: NodePort, query: Record<string, string>): Promise<NonNullable<Listing['Volumes']>> => {
  const { Volumes: volumes, Warnings: warnings } = (await port.call('GET', '/volumes', query)) as Listing
  if (volumes === undefined || warnings?.length)
    throw new Error(`the node's volume list is incomplete: ${warnings?.join('; ') ?? 'no list'}`)
  return volumes ?? []
}

const readOnNode = async (port: NodePort, { uid, stack, names }: NodeRequest): Promise<{ volumes: NodeVolume[]; ending: boolean }> => {
  const has = (one: Labelled, [key, value]: Label): boolean => one.Labels?.[key] === value
  const found = (await listOnNode(port, {})).filter((one) => names.includes(one.Name) || has(one, uid) || has(one, stack))
  if (found.length === 0) return { volumes: [], ending: false }
  const containers = (await port.call('GET', '/containers/json', { all: 'true' })) as Container[]
  const unused = await listOnNode(port, { filters: '{"dangling":["true"]}' })
  const users = (name: string): Container[] => containers.filter((one) => one.Mounts?.some((mount) => mount.Name === name))
  return {
    volumes: found.map((one) => ({
      name: one.Name,
      createdAt: one.CreatedAt ?? '',
      driver: one.Driver,
      uid: one.Labels?.[uid[0]] ?? null,
      stack: one.Labels?.[stack[0]] ?? null,
      labels: one.Labels ?? {},
      mounting: users(one.Name).map((user) => user.Names?.[0]?.slice(1) ?? user.Id),
      unused: unused.some((each) => each.Name === one.Name),
    })),
    ending: found.some((one) => (has(one, uid) || has(one, stack)) && users(one.Name).some((user) => has(user, stack))),
  }
}

/** Retries every 2 s for 30 s, because a container outlives its task by a few seconds. */
const patiently = async <T>(port: NodePort, attempt: () => Promise<T>, again: (result: T) => boolean): Promise<T> => {
  for (let tries = 0; ; tries++) {
    const result = await attempt()
    if (tries === 15 || !again(result)) return result
    await port.pause(2000)
  }
}

const deleteOnNode = async (port: NodePort, request: NodeRequest, { name, createdAt, adopted }: VolumeTarget): Promise<Deletion> => {
  const now = (await readOnNode(port, request)).volumes.find((one) => one.name === name)
  if (now === undefined) return { kind: 'gone', requestId: null }
  const isLabelled = adopted ? now.uid === null && now.stack === request.stack[1] : now.uid === request.uid[1]
  if (!isLabelled || now.createdAt !== createdAt) return { kind: 'changed', why: 'the volume was replaced after it was evaluated' }
  if (now.mounting.length > 0 || !now.unused) return { kind: 'changed', why: 'a container is now using the volume' }
  const why = await port.check(name)
  if (why !== null) return { kind: 'changed', why }
  try {
    await port.call('DELETE', `/volumes/${encodeURIComponent(name)}`)
    return { kind: 'accepted', requestId: null }
  } catch (error) {
    const { status, message } = error as { status?: number; message: string }
    if (status === 404) return { kind: 'gone', requestId: null }
    if (status === 409) return { kind: 'blocked', by: message }
    throw error
  }
}

/** The node id that the Engine reports; empty if it is not in a Swarm. */
export const nodeIdAt = async (port: Pick<NodePort, 'call'>): Promise<string> =>
  ((await port.call('GET', '/info')) as { Swarm?: { NodeID?: string } }).Swarm?.NodeID ?? ''

/** @throws if anything could not be read, or the Engine is another node's, so that neither looks like "no volumes" */
export const runOnNode = async (port: NodePort, nodeId: string, request: NodeRequest): Promise<NodeReport> => {
  const confirm = async (): Promise<void> => {
    if ((await nodeIdAt(port)) !== nodeId) throw new Error(`the responding Engine does not belong to node ${nodeId}`)
  }
  await confirm()
  const deletions: NodeReport['deletions'] = []
  for (const one of (request.doomed ?? []).filter((each) => each.nodeId === nodeId)) {
    const outcome = await patiently(
      port,
      () => deleteOnNode(port, request, one),
      ({ kind }) => kind === 'blocked',
    )
    deletions.push({ name: one.name, outcome })
  }
  const { volumes } = await patiently(
    port,
    () => readOnNode(port, request),
    ({ ending }) => ending && request.doomed === null,
  )
  // The address may have moved meanwhile, and on another machine every volume looks absent.
  await confirm()
  return { volumes, deletions }
}

/** What the controller signs for a job. */
export interface JobOrder {
  type: 'volume-job'
  clusterId: string
  nonce: string
  /** ms since 1970: a job that outlives its controller deletes nothing after this. */
  notAfter: number
  request: NodeRequest
}

export type NodeReply = { report: NodeReport } | { error: string }

const overSocket =
  (socketPath: string): NodePort['call'] =>
  (method, path, query) =>
    new Promise((resolve, reject) => {
      const options = { socketPath, method, path: `${path}?${new URLSearchParams(query)}`, signal: AbortSignal.timeout(60_000) }
      const call = process.getBuiltinModule('node:http').request(options, (answer) => {
        const { statusCode: status = 500 } = answer
        process
          .getBuiltinModule('node:stream/consumers')
          .text(answer)
          .then((text): unknown => {
            if (status >= 300) throw Object.assign(new Error(text.trim()), { status })
            return text === '' ? null : JSON.parse(text)
          })
          .then(resolve, reject)
      })
      call.on('error', reject).end()
    })

const jobMain = async ([socket = '', text = '', signature = '', publicKey = '']: string[]): Promise<void> => {
  const order = JSON.parse(text) as JobOrder
  const port: NodePort = {
    call: overSocket(socket),
    pause: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
    async check() {
      if (!(Date.now() <= order.notAfter)) throw new Error("the request expired: the job started late, or the node's clock is ahead")
      return null
    },
  }
  const key = { key: Buffer.from(publicKey, 'base64'), format: 'der', type: 'spki' } as const
  const signed = process.getBuiltinModule('node:crypto').verify(null, Buffer.from(text), key, Buffer.from(signature, 'base64'))
  const reply: NodeReply = signed
    ? await runOnNode(port, process.env['NODE_ID'] ?? '?', order.request).then(
        (report) => ({ report }),
        (error: Error) => ({ error: error.message }),
      )
    : { error: "the request does not match the controller's signature" }
  // In short lines, because an Engine cuts long ones.
  const lines =
    Buffer.from(JSON.stringify(reply))
      .toString('base64')
      .match(/.{1,4000}/g) ?? []
  process.stdout.write(lines.map((line) => `${order.nonce}:${line};\n`).join(''))
}

/** For `node -e`; its arguments are the Engine's socket, the order, its signature and the public key. */
export const programText = (): string =>
  Object.entries({ listOnNode, readOnNode, patiently, deleteOnNode, nodeIdAt, runOnNode, overSocket, jobMain })
    .map(([name, code]) => `const ${name} = ${code.toString()};\n`)
    .join('')
    .concat('jobMain(process.argv.slice(1))')
