/** Changes the simulated cloud behind the engine's back. */
import type { Case } from '../cases/support.ts'
import { give, machines, report } from '../clouds/support.ts'

const error = 'the account does not exist'
const failures = {
  scope: { kind: 'unknown', error, missing: 'account_missing' },
  read: { kind: 'unknown', error },
  remove: { kind: 'unknown', error },
  find: { kind: 'incomplete', why: error },
  inspect: { kind: 'incomplete', why: error },
}

export const outsideOf = (one: Case) => {
  const { cloud, provider } = one
  const { database } = cloud
  // The cloud itself logs each deletion that a request begins. A deadline is no request.
  database.run("create table deletions (resource integer, caller text default 'leasehold')")
  database.run(`create trigger logs after update of ending_at on resources
    when old.ending_at is null and new.ended_at is not new.deadline_at begin insert into deletions (resource) values (new.seq); end`)
  const dead = new Set<string>()
  report(one, ({ resource }) => (dead.has(resource.nativeId) ? { ended: 'Evicted: the disk is full' } : {}))
  const outside = {
    isReadable: true,
    /** Machines that still run in accounts which the credentials no longer reach. */
    stranded: [] as string[],
    refs: new Map<string, string>(),
    dead,
    terminate(id: string, durationMs = 0) {
      cloud.get(id)
      const { last } = database.one('select coalesce(max(rowid), 0) as last from deletions')
      cloud.end(id, { durationMs })
      database.run("update deletions set caller = 'outside' where rowid > ?", last)
    },
    loseAccount() {
      outside.isReadable = false
    },
    /** The credentials now reach a new, empty account. */
    recreateAccount() {
      outside.stranded.push(...machines(one))
      for (const { id, tags } of cloud.all()) {
        if (!outside.refs.has(id)) outside.refs.set(id, tags.leasehold_ref)
        cloud.detach(id)
        outside.terminate(id)
      }
      database.run('update resources set ref = null, tags = ?', '{}')
      database.run("update account set id = id || 'n'")
      outside.isReadable = true
    },
    wasDeletedByLeasehold: (id: string) =>
      database.one("select 1 from deletions where caller = 'leasehold' and resource = ?", Number.parseInt(id.split('-')[1], 16)) !==
      undefined,
  }
  for (const [method, failure] of Object.entries(failures)) {
    const real = provider[method].bind(provider)
    give(one, { [method]: async (...given) => (outside.isReadable ? real(...given) : failure) })
  }
  return outside
}
