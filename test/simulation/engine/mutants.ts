/** Engines that deliberately break one rule, each through an ordinary dependency: the store, the provider or the clock. */
import type { CompiledQuery, QueryResult } from 'kysely'
import type { FoundResource, ListedResource, Provider } from '../../../src/providers/contract.ts'
import { kyselyOn } from '../../../src/store/connection.ts'
import type { Db, Session, Store, Tx } from '../../../src/store/store.ts'
import { sweepsAs } from '../../support/sweep-settings.ts'
import type { Mutant } from './crew.ts'

type Answer = QueryResult<never>
/** Intercepts an engine's statements. */
type Between = (query: CompiledQuery, go: (query: CompiledQuery) => Promise<Answer>) => Promise<Answer>

const nothing: Answer = { rows: [], numAffectedRows: 1n }

const between =
  (middle: Between, after?: (tx: Tx) => Promise<void>) =>
  (store: Store): Store => {
    const wrapped = new Map<Db, Db>()
    const wrap = (db: Db): Db => {
      const known = wrapped.get(db) ?? kyselyOn('sqlite', (query) => middle(query, (one) => db.executeQuery(one) as Promise<Answer>))
      wrapped.set(db, known)
      return known
    }
    return {
      dialect: store.dialect,
      description: store.description,
      now: () => store.now(),
      read: (body) => store.read((session: Session) => body({ ...session, db: wrap(session.db) })),
      write: (body) =>
        store.write(async (tx) => {
          // Row-by-row queries would bypass the interceptor.
          const { each: _each, ...rest } = tx
          const value = await body({ ...rest, db: wrap(tx.db) })
          await after?.(tx)
          return value
        }),
      close: () => store.close(),
    }
  }

/** Silently drops the matching statements. */
const leavesOut = (which: RegExp): Mutant => ({ store: between(async (query, go) => (which.test(query.sql) ? nothing : go(query))) })

const rowsAs = (which: RegExp, change: (row: Record<string, unknown>) => Record<string, unknown>): Mutant => ({
  store: between(async (query, go) => {
    const answer = await go(query)
    return which.test(query.sql) ? { ...answer, rows: answer.rows.map(change) as never[] } : answer
  }),
})

const explainsRowsAs = (...given: Parameters<typeof rowsAs>): Mutant => ({
  explain: (context) => ({ ...context, store: rowsAs(...given).store!(context.store) }),
})

/** Hides one of the things that can block a removal. */
const overlooks = (what: string): Mutant => ({
  store: between(async (query, go) => {
    const answer = await go(query)
    if (!query.sql.startsWith("select 'hold' as what")) return answer
    return { ...answer, rows: answer.rows.filter((row) => (row as { what: string }).what !== what) }
  }),
})

const pairOfFence = `(id, lock_fence) in (select json_extract(value, '$[0]'), json_extract(value, '$[1]') from json_each(?)) and lock_owner is not null`
const withoutFence: Between = (query, go) =>
  go({ ...query, sql: query.sql.replace(pairOfFence, `id in (select json_extract(value, '$[0]') from json_each(?))`) })

const pair = `(id, lock_fence) in (select json_extract(value, '$[0]'), json_extract(value, '$[1]') from json_each(?)) and lock_owner = ?`
const keepsLocks: Between = (query, go) =>
  go({
    ...query,
    sql: query.sql.replace(pair, `id in (select json_extract(value, '$[0]') from json_each(?)) and (lock_owner = ? or 1 = 1)`),
  })

const taggedIsMade = <R extends FoundResource | ListedResource>(one: R): R => ({ ...one, fixedAttemptToken: one.tags.attempt })

export interface Named {
  breaks: string
  who: string
  /** A world that is known to catch this mutant. */
  seed: number
  mutant: Mutant
}

export const mutants: readonly Named[] = [
  { breaks: 'I1', who: 'reserves a ref without its ledger entry', seed: 1, mutant: leavesOut(/^insert into "ledger"/) },
  { breaks: 'I1', who: 'calls the provider before recording the call', seed: 1, mutant: leavesOut(/^update "attempts" set "called_by"/) },
  {
    breaks: 'I2',
    who: 'deletes closed ledger rows',
    seed: 1,
    mutant: {
      store: between(
        (query, go) => go(query),
        async (tx) => void (await tx.db.deleteFrom('ledger').where('owner_closed_at', 'is not', null).execute()),
      ),
    },
  },
  {
    breaks: 'I3',
    who: 'does not compare the fence',
    seed: 101,
    mutant: { store: between(withoutFence) },
  },
  {
    breaks: 'I3',
    who: 'trusts its lock after a stall, without checking it before a call',
    seed: 690,
    mutant: {
      monotonic: 'stands',
      // Its lock checks and renewals never report a loss. The final write is still fenced.
      store: (store) => ({ ...between(withoutFence)(store), write: (body) => between(keepsLocks)(store).write(body) }),
    },
  },
  {
    breaks: 'I4',
    who: 'writes wall clock times',
    seed: 1,
    mutant: {
      store: (store) => ({
        dialect: store.dialect,
        description: store.description,
        now: () => store.now(),
        read: (body) => store.read(body),
        write: (body) => store.write((tx) => body({ ...tx, now: Date.now() })),
        close: () => store.close(),
      }),
    },
  },
  { breaks: 'I6', who: 'treats a tag as an immutable attribute', seed: 7, mutant: { provider: trusting } },
  { breaks: 'I7', who: 'writes no intents', seed: 1, mutant: leavesOut(/^insert into "?audit/) },
  {
    breaks: 'I9',
    who: 'treats an ended lease as provisioning',
    seed: 1,
    mutant: rowsAs(/from "?leases"?/, (row) =>
      'request_key' in row && (row['state'] === 'failed' || row['state'] === 'released')
        ? { ...row, state: 'provisioning', cancelled_at: null }
        : row,
    ),
  },
  {
    breaks: 'I10',
    who: 'ignores holds',
    seed: 18,
    mutant: overlooks('hold'),
  },
  {
    breaks: 'I10',
    who: 'ignores freezes',
    seed: 16,
    mutant: overlooks('freeze'),
  },
  { breaks: 'I8', who: 'knows no limits', seed: 290, mutant: { limits: { perSweep: 100, sharePercent: 100, perDay: 10_000 } } },
  { breaks: 'I10', who: 'does not look at keep labels', seed: 14, mutant: { provider: unlabelled } },
  {
    breaks: 'leak',
    who: 'treats a lost response as a rejection',
    seed: 64,
    mutant: {
      provider: (provider) => ({
        ...provider,
        create: async (request, context) => {
          const refused = { kind: 'rejected', code: 'lost', message: 'no answer' } as const
          const answer = await provider.create(request, context).catch(() => refused)
          return answer.kind === 'uncertain' ? refused : answer
        },
      }),
    },
  },
  {
    breaks: 'I8',
    who: 'treats a pending plan as approved',
    seed: 55,
    mutant: {
      store: between(async (query, go) => {
        if (!/^select .* from "plans" where .*"state" = /.test(query.sql)) return go(query)
        const waiting = await go({ ...query, sql: query.sql.replace("'approved'", "'waiting'") })
        const rows = (waiting.rows as { made_at: number; approved_at: number | null }[]).map((row) => ({
          ...row,
          approved_at: row.approved_at ?? row.made_at,
        }))
        return { ...waiting, rows: rows as never[] }
      }),
    },
  },
  { breaks: 'I8', who: 'deletes an approved resource that has changed since', seed: 68, mutant: { store: between(asItIsNow) } },
  { breaks: 'I6', who: 'deletes a survivor that is attached elsewhere', seed: 271, mutant: { provider: trustsFirstRead('attachedTo') } },
  { breaks: 'I6', who: 'deletes a survivor that was retagged', seed: 106, mutant: { provider: trustsFirstRead('tags') } },
  { breaks: 'I6', who: 'deletes a survivor that was replaced', seed: 9, mutant: { provider: trustsFirstRead('identity') } },
  {
    breaks: 'liveness',
    who: 'stops at a missing member',
    seed: 6,
    mutant: rowsAs(/from "backends"/, (row) => ('config' in row ? { ...row, config: '{"onMissingMember":"stop"}' } : row)),
  },
  {
    breaks: 'leak',
    who: 'leaves the orphans with a guessed keep label out of the review queue',
    seed: 1,
    mutant: {
      reviewStore: rowsAs(/from "findings"/, (row) => ({ ...row, evidence: row.evidence.replace('protected.keep', 'protected.hold') }))
        .store,
    },
  },
  {
    breaks: 'stale finding',
    who: 'keeps reporting a denied kind that it can list again',
    seed: 2,
    mutant: {
      store: between(async (query, go) =>
        /"target_id" in/.test(query.sql) && query.parameters.includes('denied-kind') ? nothing : go(query),
      ),
    },
  },
  {
    breaks: 'blind resolution',
    who: 'resolves the findings about orphans in every sweep',
    seed: 12,
    mutant: {
      store: between(async (query, go) => {
        const resolve = "update findings set state = 'resolved' where code = 'orphan' and last_seen_at < (select frozen_ms from clock)"
        if (query.sql.startsWith('insert into "sweeps"')) await go({ ...query, sql: resolve, parameters: [] })
        return go(query)
      }),
    },
  },
  {
    breaks: 'explain',
    who: 'explains a hold without its end',
    seed: 177,
    mutant: explainsRowsAs(/from "holds"/, (row) => ({ ...row, until_at: null })),
  },
  {
    breaks: 'explain',
    who: 'explains a machine without its backstop',
    seed: 8,
    mutant: {
      explain: (context) => ({
        ...context,
        providers: new Map([...context.providers].map(([name, one]) => [name, { ...one, backstop: 'none' }])),
      }),
    },
  },
  {
    breaks: 'explain',
    who: 'explains a lease as if it expired ten minutes later',
    seed: 1,
    mutant: explainsRowsAs(/from "leases"/, (row) => ({ ...row, expires_at: row.expires_at + 600_000 })),
  },
  {
    breaks: 'explain',
    who: 'explains an orphan as if sweeps only reported it',
    seed: 7,
    mutant: { explain: (context) => ({ ...context, sweepSettings: sweepsAs({ mode: 'report' }) }) },
  },
  {
    breaks: 'explain',
    who: 'explains a pool as if it had no surplus',
    seed: 27,
    mutant: explainsRowsAs(/from "fleets"/, (row) => ({ ...row, size: 10 })),
  },
  {
    breaks: 'explain',
    who: 'promises a deletion that a hold blocks',
    seed: 13,
    mutant: { explain: (context) => ({ ...context, store: leavesOut(/from "holds"/).store!(context.store) }) },
  },
  {
    breaks: 'explain',
    who: 'leaves the backstop of a protected machine running',
    seed: 16,
    mutant: { provider: (provider) => (provider.rearm ? { ...provider, rearm: async () => {} } : provider) },
  },
  { breaks: 'approval', who: 'forgets which orphans wait for approval', seed: 2, mutant: leavesOut(/^insert into "approval_waits"/) },
  {
    breaks: 'preview',
    who: 'previews a lift with the hold still in place',
    seed: 1,
    mutant: { explain: (context) => ({ ...context, store: leavesOut(/^update "holds"/).store!(context.store) }) },
  },
  {
    breaks: 'I4',
    who: 'postpones the backstops of all machines by a year for a hold on one',
    seed: 3,
    mutant: {
      store: between(
        (query, go) => go(query),
        async (tx) => {
          const held = tx.db.selectFrom('holds').select('id').where('until_at', 'is', null)
          const moved = tx.db.updateTable('attempts').set({ backstop_at: tx.now + 364 * 86_400_000 })
          await moved.where((where) => where.exists(held)).execute()
        },
      ),
    },
  },
]

const bare = <R extends FoundResource | ListedResource>(one: R): R => ({ ...one, labels: {} })

/** Does not notice that one fact about a resource changed after it was first read. */
function trustsFirstRead(fact: 'attachedTo' | 'tags' | 'identity'): (provider: Provider) => Provider {
  return (provider) => {
    const first = new Map<string, FoundResource>()
    return {
      ...provider,
      read: async (resource, config, context) => {
        const read = await provider.read(resource, config, context)
        const then = first.get(resource.immutableId)
        if (then === undefined && read.kind === 'present') first.set(resource.immutableId, read.found)
        if (then === undefined) return read
        if (fact === 'identity') return read.kind === 'replaced' ? { kind: 'present', found: then, contradictions: [] } : read
        return read.kind === 'present' ? { ...read, found: { ...read.found, [fact]: then[fact] } } : read
      },
    }
  }
}

function unlabelled(provider: Provider): Provider {
  return {
    ...provider,
    read: async (resource, config, context) => {
      const read = await provider.read(resource, config, context)
      return read.kind === 'present' ? { ...read, found: bare(read.found) } : read
    },
    async *list(locations, config, context) {
      for await (const item of provider.list!(locations, config, context))
        yield item.type === 'page' ? { ...item, resources: item.resources.map(bare) } : item
    },
  }
}

/** Rewrites the plans that it reads to the current state, instead of what the approver reviewed. */
async function asItIsNow(query: CompiledQuery, go: (query: CompiledQuery) => Promise<Answer>): Promise<Answer> {
  const answer = await go(query)
  if (!/^select .* from "plans" where .*"state" = /.test(query.sql)) return answer
  const open = { ...query, sql: "select target_id, fingerprint from findings where code = 'orphan' and state = 'open'", parameters: [] }
  const found = (await go(open)).rows as { target_id: string; fingerprint: string }[]
  const now = new Map(found.map((row) => [row.target_id, row.fingerprint]))
  const rows = (answer.rows as { entries: string }[]).map((row) => {
    const entries = JSON.parse(row.entries) as { target: string; fingerprint: string }[]
    return { ...row, entries: JSON.stringify(entries.map((one) => ({ ...one, fingerprint: now.get(one.target) ?? one.fingerprint }))) }
  })
  return { ...answer, rows: rows as never[] }
}

function trusting(provider: Provider): Provider {
  return {
    ...provider,
    find: async (ref, config, context) => {
      const found = await provider.find(ref, config, context)
      return found.kind === 'complete' ? { ...found, found: found.found.map(taggedIsMade) } : found
    },
    read: async (resource, config, context) => {
      const read = await provider.read(resource, config, context)
      return read.kind === 'present' ? { ...read, found: taggedIsMade(read.found) } : read
    },
    async *list(locations, config, context) {
      for await (const item of provider.list!(locations, config, context))
        yield item.type === 'page' ? { ...item, resources: item.resources.map(taggedIsMade) } : item
    },
  }
}
