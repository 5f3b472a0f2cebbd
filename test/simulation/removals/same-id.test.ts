/** A provider may give resources of two kinds the same immutable id. A resource's identity is scope, location, kind and id together. */
import { afterEach, expect, it } from 'vitest'
import type { FoundResource, InspectOutcome, Provider, ReadOutcome, ResourceIdentity } from '../../../src/providers/contract.ts'
import { eachStore } from '../../support/stores.ts'
import { openCases, type Case } from '../cases/support.ts'
import { findings, progress, release, removalOf, removalWhen } from './support.ts'

/** Gives every disk the machine's immutable id. Disks are still found by their own names. */
const sameIds = ({ provider }: Case, machine: string): void => {
  const out = (found: FoundResource): FoundResource =>
    found.resource.kind === 'disk' ? { ...found, resource: { ...found.resource, immutableId: machine } } : found
  const into = <R extends ResourceIdentity>(one: R): R => (one.kind === 'disk' ? { ...one, immutableId: one.nativeId } : one)
  const real = { read: provider.read.bind(provider), remove: provider.remove.bind(provider), inspect: provider.inspect?.bind(provider) }
  const bent: Pick<Provider, 'read' | 'remove' | 'inspect'> = {
    async read(identity, config, context): Promise<ReadOutcome> {
      const answer = await real.read(into(identity), config, context)
      return answer.kind === 'present' ? { ...answer, found: out(answer.found) } : answer
    },
    remove: (identity, ...rest) => real.remove(into(identity), ...rest),
    async inspect(group, config, context): Promise<InspectOutcome> {
      const answer = await real.inspect?.({ ...group, known: group.known.map(into) }, config, context)
      if (answer === undefined) throw new Error('the simulated cloud knows groups')
      return answer.kind === 'complete' ? { ...answer, members: answer.members.map(out) } : answer
    },
  }
  for (const [name, value] of Object.entries(bent)) Object.defineProperty(provider, name, { configurable: true, writable: true, value })
}

eachStore('two members with one immutable id', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  it('each get their own call, intent and progress entry, and both are deleted before the removal is gone', async () => {
    const one = await cases.open(await open(), { config: { onMissingMember: 'stop' } })
    const lease = await one.lease()
    const disk = await one.launch(lease, 'disk')
    one.cloud.attach({ member: disk.id, target: lease.cloudID, onEnd: 'keep' })
    sameIds(one, lease.cloudID)
    await release(one, lease)
    await one.advanceUntil(async () => (await removalOf(one)).state === 'gone', 'all is gone', 30)
    expect(one.running()).toEqual([])
    expect(one.calls.filter(({ op }) => op === 'remove').map(({ id }) => id)).toEqual([lease.cloudID, disk.id])
    const row = await removalOf(one)
    expect(progress(row)).toHaveLength(2)
    expect(new Set(progress(row)).size).toBe(2)
    expect(progress(row).map((name) => (JSON.parse(name) as string[])[2])).toEqual(['machine', 'disk'])
    expect(await findings(one)).toEqual([])
  })

  it('the one deleted by someone else is named for review, and the other is not touched', async () => {
    const one = await cases.open(await open(), { config: { onMissingMember: 'stop' } })
    const lease = await one.lease()
    const disk = await one.launch(lease, 'disk')
    one.cloud.attach({ member: disk.id, target: lease.cloudID, onEnd: 'keep' })
    sameIds(one, lease.cloudID)
    // It vanishes between binding and the first deletion.
    one.hooks.remove = async () => {
      one.hooks.remove = undefined
      one.cloud.database.run('delete from attachments')
      one.cloud.end(disk.id)
      return { kind: 'unknown', error: 'HTTP 500' }
    }
    await release(one, lease)
    await one.advanceUntil(async () => (await removalOf(one)).stopped !== null, 'it stops', 60)
    await removalWhen(one, 'it is given back', (row) => row.lock_owner === null)
    expect(JSON.parse((await removalOf(one)).stopped ?? '{}')).toMatchObject({ missing: [{ kind: 'disk', nativeId: disk.id }] })
    expect(one.running()).toEqual([lease.cloudID])
    expect(await findings(one)).toEqual(['unexplained-absence'])
  })
})
