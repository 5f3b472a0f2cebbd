/** Filtered Describe requests. Concurrent lookups with the same filter share one request. */
import { setTimeout as sleep } from 'node:timers/promises'
import { batchedLookup, type Lookup } from '../cloud/batch.ts'
import { hasCode } from '../cloud/errors.ts'
import { allPages, pagesOf } from '../cloud/pages.ts'
import { ownerTag } from '../cloud/tags.ts'
import type { CallContext } from '../contract.ts'
import type { Ec2 } from './client.ts'
import { sources, tokenName, type Described, type Kind } from './resources.ts'

/** EC2 accepts this many filter values in one request. */
const largest = 200

export const describePages = (ec2: Ec2, kind: Kind, Name: string, Values: string[], context: CallContext): AsyncGenerator<Described[]> =>
  pagesOf((NextToken) => sources[kind].page(ec2, { Filters: [{ Name, Values }], MaxResults: ec2.config.pageSize, NextToken }, context))

const lookups = new WeakMap<Ec2, Map<string, unknown>>()

/** Returns the one batched lookup with this name in this region. */
export const sharedLookup = <T>(
  ec2: Ec2,
  name: string,
  fetch: (values: string[], context: CallContext) => Promise<T[]>,
  valueOf: (item: T) => string | undefined,
): Lookup<T> => {
  const own = lookups.get(ec2) ?? new Map<string, unknown>()
  lookups.set(ec2, own)
  const { batchMilliseconds: gatherMs, callDeadlineSeconds } = ec2.config
  if (!own.has(name)) own.set(name, batchedLookup(fetch, valueOf, { largest, gatherMs, deadlineMs: callDeadlineSeconds * 1000 }))
  return own.get(name) as Lookup<T>
}

const byFilter = (ec2: Ec2, kind: Kind, filter: string, valueOf: (item: Described) => string | undefined): Lookup<Described> =>
  sharedLookup(ec2, `${kind} ${filter}`, (values, context) => allPages(describePages(ec2, kind, filter, values, context)), valueOf)

/** While one zone is disrupted, EC2 fails the filtered reads of the whole region, but answers those that name ids in the other zones. */
export const byId = async (ec2: Ec2, kind: Kind, id: string, context: CallContext): Promise<Described | undefined> => {
  const { idFilter, idList } = sources[kind]
  try {
    return (await byFilter(ec2, kind, idFilter, ({ found }) => found.resource.immutableId)(id, context))[0]
  } catch (error) {
    if (idList === undefined || !hasCode(error, /Unavailable$|^Internal(?:Error|Failure)$/)) throw error
    const named = await sources[kind].page(ec2, { Filters: [], [idList]: [id] }, context).catch((cause: unknown) => {
      if (hasCode(cause, /^Invalid\w+\.NotFound$/)) return null
      throw cause
    })
    return named?.items.find(({ found }) => found.resource.immutableId === id)
  }
}

/** Finds an attempt's instance, key pair or host, whatever its tags are. */
export const byToken = (
  ec2: Ec2,
  kind: 'instance' | 'key-pair' | 'dedicated-host',
  attemptToken: string,
  context: CallContext,
): Promise<Described[]> => {
  const filter = kind === 'key-pair' ? 'key-name' : 'client-token'
  return byFilter(ec2, kind, filter, ({ found }) => tokenName(found.fixedAttemptToken ?? ''))(tokenName(attemptToken), context)
}

export const byTag = (ec2: Ec2, kind: Kind, tag: 'ref' | 'attempt', value: string, context: CallContext): Promise<Described[]> =>
  byFilter(ec2, kind, `tag:${ownerTag[tag]}`, ({ found }) => found.tags[tag] ?? undefined)(value, context)

const pausesMs = [250, 500, 1000, 2000, 4000, 8000]

/** EC2 is eventually consistent: repeats a call, for up to 16 s, while it is refused because a new resource is not visible yet. */
export const eventually = async <T>(codes: RegExp, { signal }: CallContext, call: () => Promise<T>): Promise<T> => {
  for (const ms of pausesMs) {
    try {
      return await call()
    } catch (error) {
      if (!hasCode(error, codes)) throw error
    }
    await sleep(ms, undefined, { signal })
  }
  return call()
}
