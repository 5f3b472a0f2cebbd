/** A loopback proxy in front of moto with an account of its own. It corrects moto, injects faults and records every request. */
import { randomInt } from 'node:crypto'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { correctedRegion, type Launched } from './corrections.ts'
import { isolated } from './moto.ts'
import { errorReply, itemsOf, textOf, type Reply } from './query.ts'
import { defaultQuotas, type Quotas } from './quotas.ts'

export interface Call {
  action: string
  region: string
  accessKey: string
  params: URLSearchParams
}

/** Returns a reply to send instead of moto's, `lose-answer` to carry the request out and then drop the connection, or nothing. */
export type Fault = (call: Call, forward: () => Promise<Reply>) => Reply | 'lose-answer' | undefined | Promise<Reply | undefined>

export interface AwsProxy {
  url: string
  account: string
  /** The environment for a coordinator, a command or the `aws` CLI. */
  env: Record<string, string>
  calls: Call[]
  /** Every instance launched so far, with its user data and current tags. */
  instances: Map<string, Launched>
  /** Replaces the public and private address of each instance. moto invents routable addresses, which no test may connect to. */
  addressOf: (instance: Launched) => string
  /** Awaited after each launch, before it is answered. */
  onLaunch: (instance: Launched) => void | Promise<void>
  /** Set before the first request to leave moto uncorrected. Addresses are still replaced. */
  isPlain: boolean
  quotas: Quotas
  /** Applies AWS's default quotas. */
  useNewAccount(): void
  /** The most instances that were not terminated at one time, in all regions. */
  peakMachines(): number
  /** Returns a function that removes the fault. */
  inject(fault: Fault): () => void
  /** Refuses the matching actions with an AWS error. */
  refuse(
    actions: RegExp,
    code: string,
    options?: { status?: number; message?: string; times?: number; when?: (call: Call) => boolean },
  ): () => void
  /** Resolves once every request received so far has been carried out. */
  idle(): Promise<unknown>
  stop(): Promise<void>
}

/** Requests with this access key go to a second, empty account. */
export const otherAccountKey = 'other'

const newAccount = (): string => String(randomInt(1e11, 1e12))

export const startAwsProxy = async (motoUrl: string): Promise<AwsProxy> => {
  const [account, other] = [newAccount(), newAccount()]
  const faults = new Set<Fault>()
  const regions = new Map<string, (params: URLSearchParams) => Promise<Reply>>()
  let peakMachines = 0
  // moto is not thread-safe.
  let queue: Promise<unknown> = Promise.resolve()

  const toMoto = async (id: string, region: string, params: URLSearchParams): Promise<Reply> => {
    const service = params.get('Action') === 'GetCallerIdentity' ? 'sts' : 'ec2'
    const authorization = `AWS4-HMAC-SHA256 Credential=dummy/20260101/${region}/${service}/aws4_request, SignedHeaders=host, Signature=0`
    const response = await fetch(motoUrl, { method: 'POST', body: params, headers: { authorization, 'x-moto-account-id': id } })
    return { status: response.status, body: await response.text() }
  }
  const readdressed = ({ status, body }: Reply, list: string): Reply => {
    let rewritten = body
    for (const item of itemsOf(body, list)) {
      const instance = proxy.instances.get(textOf(item, 'instanceId') ?? '')
      const address = instance ? proxy.addressOf(instance) : '127.0.0.1'
      rewritten = rewritten.replace(item, () => item.replace(/<(ipAddress|privateIpAddress|publicIp)>[^<]+/g, `<$1>${address}`))
    }
    return { status, body: rewritten }
  }
  const forward = async ({ action, region, accessKey, params }: Call): Promise<Reply> => {
    const id = accessKey === otherAccountKey ? other : account
    const key = `${id} ${region}`
    const plain = (own: URLSearchParams) => toMoto(id, region, own)
    const instances = id === account ? proxy.instances : new Map()
    const send = proxy.isPlain ? plain : (regions.get(key) ?? correctedRegion(region, plain, instances, proxy.quotas))
    regions.set(key, send)
    const turn = queue.then(async () => {
      const before = proxy.instances.size
      const answer = await send(params)
      const all = [...proxy.instances.values()]
      peakMachines = Math.max(peakMachines, all.filter(({ terminated }) => !terminated).length)
      return { answer, launched: all.slice(before) }
    })
    queue = turn.catch(() => {})
    const { answer, launched } = await turn
    for (const instance of launched) await proxy.onLaunch(instance)
    if (action === 'RunInstances') return readdressed(answer, 'instancesSet')
    return action === 'DescribeInstances' ? readdressed(answer, 'reservationSet') : answer
  }
  const answerTo = async (call: Call): Promise<Reply | null> => {
    proxy.calls.push(call)
    for (const fault of faults) {
      const effect = await fault(call, () => forward(call))
      if (effect === 'lose-answer') return forward(call).then(() => null)
      if (effect) return effect
    }
    return forward(call)
  }

  const server = createServer((request, response) => {
    const [, accessKey = '', region = ''] = /Credential=([^/]*)\/\d+\/([^/]+)/.exec(request.headers.authorization ?? '') ?? []
    void text(request)
      .then(async (body) => {
        const params = new URLSearchParams(body)
        const answer = await answerTo({ action: params.get('Action') ?? '', region, accessKey, params })
        if (answer === null) return void response.destroy()
        response.writeHead(answer.status, { 'content-type': 'text/xml' }).end(answer.body)
      })
      .catch(() => response.destroy())
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`

  const proxy: AwsProxy = {
    url,
    account,
    env: { ...isolated, AWS_ENDPOINT_URL: url },
    calls: [],
    instances: new Map(),
    addressOf: () => '127.0.0.1',
    onLaunch: () => {},
    isPlain: false,
    quotas: {},
    useNewAccount: () => void Object.assign(proxy.quotas, defaultQuotas),
    peakMachines: () => peakMachines,
    inject(fault) {
      faults.add(fault)
      return () => void faults.delete(fault)
    },
    refuse(actions, code, { status = 400, message = code, times = Infinity, when = () => true } = {}) {
      let left = times
      return proxy.inject((call) =>
        actions.test(call.action) && when(call) && left-- > 0 ? errorReply(call.action, status, code, message) : undefined,
      )
    },
    idle: () => queue,
    async stop() {
      server.closeAllConnections()
      await new Promise((resolve) => server.close(resolve))
      await queue
    },
  }
  return proxy
}
