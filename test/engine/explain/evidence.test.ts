/**
 * An explanation gives all its evidence: listed data, the sweeps that saw the resource and their gaps, settings, holds and freezes. Also
 * covers explaining projects and accounts.
 */
import { describe, expect, it } from 'vitest'
import { addFreeze, addHold } from '../../../src/engine/admin/index.ts'
import { createLease } from '../../../src/engine/leases/index.ts'
import type { ListedResource } from '../../../src/providers/contract.ts'
import { insertBackend } from '../../../src/store/backends.ts'
import { insertProject, markProjectDeleted } from '../../../src/store/projects.ts'
import { elapseUntil } from '../../support/elapse.ts'
import { ann, leaseOn, root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { testScope } from '../../support/scripted-provider.ts'
import { eachStore } from '../../support/stores.ts'
import { everyRow, long, t0, type SweepWorld } from '../../support/sweep-world.ts'
import { actor } from '../admin/support.ts'
import { explaining, facts, nodesOf } from './support.ts'

eachStore('the evidence of an explanation', (open) => {
  const { world, ask, refused } = explaining(open)
  const partial = (w: SweepWorld, why: string, pages = 1): void => {
    w.provider.onList = () => [{ type: 'coverage', coverage: { location: 'here', kind: 'box', state: { kind: 'partial', why }, pages } }]
  }

  it('shows the listed creation time, immutable attributes, tags and attachments', async () => {
    const w = await world()
    const lease = await leaseOn(w.engine, long)
    const box = w.provider.boxes.get(lease.cloudID ?? '') as ListedResource
    const copy = {
      ...box,
      resource: { ...box.resource, nativeId: 'copy', immutableId: 'copy#1' },
      fixedAttemptToken: null,
      createdAt: t0 - 60_000,
      attachedTo: ['rack-7'],
    }
    w.provider.boxes.set('copy', copy)
    const { id } = await w.sweep()
    const view = await ask(w, 'process/here/copy')
    expect(view).toMatchObject({ verdict: 'contradiction', heldBack: [{ what: expect.stringContaining('ownership') }] })
    expect(facts(view)).toContain('No immutable attribute')
    expect(facts(view)).toMatch(/Tags .*installation \w{8} and the token of attempt 1 \(at_/)
    expect(facts(view)).toContain('Attached to rack-7')
    expect(nodesOf(view.tree).find(({ fact }) => fact.includes('according to the provider'))?.at).toBe(new Date(t0 - 60_000).toISOString())
    expect(facts(view)).toContain(`sweep ${id} (clean)\nComplete listing of here: box`)
    expect(facts(view)).toContain('mode for process is report (test)')
    expect(facts(view)).toMatch(/Fingerprint [0-9a-f]{12}/)
  })

  it('names the immutable attribute that proves ownership', async () => {
    const w = await world()
    const { key } = await w.orphan()
    await w.sweep()
    expect(facts(await ask(w, key))).toContain('Immutable attribute: the token of attempt 1 (at_')
  })

  it('reports the gaps of the newest sweep, and leaves the quarantine unchanged', async () => {
    const w = await world()
    const { key } = await w.orphan()
    const first = await w.sweep()
    const before = (await ask(w, key)).heldBack
    partial(w, 'page 2 failed')
    const second = await w.sweep()
    const view = await ask(w, key)
    expect(view).toMatchObject({ verdict: 'orphan', heldBack: [{ what: expect.stringContaining('page 2 failed') }, ...before] })
    expect(facts(view)).toContain(`classified by sweep ${first.id} (unsettled)`)
    expect(facts(view)).toContain(`${second.id} (unsettled) did not classify the resource\nbox in here was partially listed: page 2 failed`)
    w.provider.onList = () => {
      throw new Error('the cloud is down')
    }
    const third = await w.sweep()
    expect(facts(await ask(w, key))).toContain(`${third.id} failed: the cloud is down`)
  })

  describe('for the resource of an active instance', () => {
    it('says that the newest sweep saw it only if that is proven', async () => {
      const w = await world()
      const lease = await leaseOn(w.engine, long)
      expect(facts(await ask(w, lease.id))).toContain('No sweep')
      const early = await w.sweep(1)
      expect(facts(await ask(w, lease.id))).toContain(`${early.id} started before`)
      const seen = await w.sweep()
      expect(facts(await ask(w, lease.id))).toContain(`${seen.id} listed the location completely`)
      partial(w, 'page 1 failed', 0)
      await w.sweep()
      expect(facts(await ask(w, lease.id))).toContain('could not list box in here completely: page 1 failed')
    })

    it('never says so if a complete listing omitted it', async () => {
      const w = await world()
      const lease = await leaseOn(w.engine, long)
      w.provider.boxes.clear()
      await w.sweep()
      const view = facts(await ask(w, lease.id))
      expect(view).not.toContain('found the resource')
      expect(view).toContain('(not-seen)')
    })
  })

  it('shows from the events that an uncertain attempt was found by its ref and adopted', async () => {
    const w = await world()
    w.provider.onCreate = (request) => {
      w.provider.make(request)
      w.provider.onCreate = undefined
      return { kind: 'uncertain', message: 'no answer came', resource: null }
    }
    const { lease } = await createLease(w.engine.context, ann, { ...long, createAttemptID: `cat_${'0'.repeat(32)}` })
    // The clock is frozen, so each lookup needs it advanced.
    await elapseUntil(w.engine, 1_000, 'it is adopted', async () => (await ask(w, lease.id)).verdict === 'tracked')
    expect(facts(await ask(w, lease.id))).toMatch(
      /attempt\.uncertain: .*no answer came\nattempt\.found: Attempt 1 found by its ref .* adopted/,
    )
  })

  it('shows a hold on an orphan with its end time', async () => {
    const w = await world({ mode: 'delete' })
    const { key, lease } = await w.orphan()
    await w.sweep()
    const hold = await addHold(w.engine.context, root, {
      targetType: 'instance',
      targetID: lease.instanceID,
      reason: 'looking',
      durationSeconds: 3600,
    })
    expect((await ask(w, key)).heldBack[0]).toEqual({
      what: `hold ${hold.id} on box record ${lease.instanceID}: looking (by root)`,
      until: hold.until,
      kind: 'hold',
      holdID: hold.id,
    })
    await w.sweep()
    expect(await ask(w, key)).toMatchObject({ verdict: 'protected', heldBack: [{ until: hold.until }] })
  })

  describe('an unmanaged resource that no listing shows', () => {
    const unlisted = (w: SweepWorld, ref: string | null): void => {
      w.provider.onRead = (resource) => ({
        kind: 'present',
        found: {
          resource,
          tags: { ref, installation: null, attempt: null, mac: null },
          fixedAttemptToken: null,
          providerState: 'running',
          existence: 'exists',
        },
        contradictions: [],
      })
    }

    it('is found by an exact read and classified as foreign, without any write', async () => {
      const w = await world()
      unlisted(w, null)
      await w.sweep()
      const before = await everyRow(w.store)
      const view = await ask(w, 'process/here/somebody')
      expect(view).toMatchObject({ type: 'resource', verdict: 'foreign', heldBack: [{ what: expect.stringContaining('unmanaged') }] })
      expect(facts(view)).toContain('box somebody in here is running, no ref')
      expect(await everyRow(w.store)).toEqual(before)
      expect(w.provider.count('remove')).toBe(0)
    })

    it('is not found if it does not exist, or for a project member if it carries a ref', async () => {
      const w = await world()
      await refused(w, 'process/here/somebody')
      unlisted(w, 'abcdefghijkl')
      await refused(w, 'process/here/somebody', actor('operator', 'default'))
      expect(await ask(w, 'process/here/somebody')).toMatchObject({ verdict: 'unseen' })
    })
  })

  describe('a project and an account', () => {
    it('show their backends, their resources and who blocks removals', async () => {
      const w = await world()
      const lease = await leaseOn(w.engine, long)
      await w.sweep()
      const project = await ask(w, 'default')
      expect(project).toMatchObject({ type: 'project', verdict: 'tracked', project: 'default', heldBack: [] })
      expect(facts(project)).toMatch(/backend default\/local of process .*\n.*report \(test\)\n.*sw_\w+ ended clean/)
      expect(facts(project)).toContain('box records: 1 busy')
      const scope = await ask(w, testScope)
      expect(scope).toMatchObject({ type: 'scope', verdict: 'tracked', subject: `scope ${testScope}` })
      expect(facts(scope)).toContain('box records: 1 busy')
      const hold = await addHold(w.engine.context, root, { targetType: 'project', targetID: 'default', reason: 'moving house' })
      await addFreeze(w.engine.context, root, { reason: 'an outage' })
      const stopped = (await ask(w, 'default')).heldBack.map(({ what }) => what)
      expect(stopped).toEqual([mentions('freeze', 'all scopes', 'an outage'), mentions(hold.id, 'project default', 'moving house')])
      expect(await ask(w, testScope)).toMatchObject({ verdict: 'held' })
      expect(await ask(w, lease.id)).toMatchObject({ heldBack: [{ what: stopped[0] }, { what: stopped[1] }, {}] })
    })

    it('a deleted project drains', async () => {
      const w = await world()
      await w.store.write((tx) => markProjectDeleted(tx, 'default'))
      const view = await ask(w, 'default')
      expect(view).toMatchObject({ verdict: 'ended' })
      expect(facts(view)).toContain('deleted and draining')
    })

    it('show nothing of another project, even through a shared account', async () => {
      const w = await world()
      await leaseOn(w.engine, long)
      await w.store.write(async (tx) => {
        await insertProject(tx, 'other')
        await insertBackend(tx, { project: 'other', name: 'theirs', provider: 'process', config: '{}', scope: testScope, is_default: 1 })
      })
      const stranger = actor('operator', 'other')
      await refused(w, 'default', stranger)
      await refused(w, 'scripted:unknown')
      const shared = await ask(w, testScope, stranger)
      expect(facts(shared)).toContain('backend other/theirs')
      expect(facts(shared)).not.toContain('default')
      expect(facts(shared)).toContain('no box records')
      await refused(w, testScope, actor('operator', 'third'))
    })
  })
})
