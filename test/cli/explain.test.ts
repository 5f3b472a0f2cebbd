/** The short output of `explain` must say whether a resource will be deleted, when, and what to run next. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createCli } from '../../src/cli/support/cli.ts'
import { explanationText } from '../../src/cli/output/explain-text.ts'
import type { Io } from '../../src/cli/support/io.ts'
import { shortReceiptText } from '../../src/cli/output/receipt-text.ts'
import { addFreeze, addHold } from '../../src/engine/admin/index.ts'
import { releaseLease } from '../../src/engine/leases/index.ts'
import { readReceipt } from '../../src/engine/receipt/index.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import type { ListedResource } from '../../src/providers/contract.ts'
import { explaining } from '../engine/explain/support.ts'
import { ann, leaseOn, leaseWhen, root } from '../support/engine.ts'
import { eachStore } from '../support/stores.ts'
import { long, type SweepWorld } from '../support/sweep-world.ts'
import { startCoordinator } from './coordinator.ts'
import { sandbox } from './run-cli.ts'

const cli = createCli({ colours: false } as Io)
const short = { ttlSeconds: 3600, idleTimeoutSeconds: 600 }

const released = async (w: SweepWorld, lease: LeaseView, state: string): Promise<string> => {
  await releaseLease(w.engine.context, ann, lease.id, {})
  await leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === state)
  return lease.id
}

const sweptOrphan = async (w: SweepWorld): Promise<string> => {
  const { key } = await w.orphan()
  await w.sweep()
  return key
}

const copy = async (w: SweepWorld, tags: Partial<ListedResource['tags']>): Promise<string> => {
  const box = w.provider.boxes.get((await leaseOn(w.engine, long)).cloudID ?? '') as ListedResource
  const resource = { ...box.resource, nativeId: 'vm-7', immutableId: 'vm-7' }
  w.provider.boxes.set('vm-7', { ...box, resource, name: 'vm-7', tags: { ...box.tags, ...tags }, fixedAttemptToken: null })
  await w.sweep()
  return 'process/here/vm-7'
}

/** The clock starts at 12:00:00, and each sweep advances it by a minute. */
const situations: [name: string, arrange: (w: SweepWorld) => Promise<string>, result: RegExp, next: RegExp][] = [
  [
    'an active lease',
    async (w) => (await leaseOn(w.engine, short)).slug,
    /^Will be deleted .*12:10:00 UTC \(in 10m\).*13:00:00/,
    /heartbeat lh_.*stop lh_/s,
  ],
  [
    'a kept lease',
    async (w) => (await leaseOn(w.engine, { ...short, keep: true })).id,
    /^Will be deleted .*12:10:00/,
    /stop lh_\w+ --retain/,
  ],
  [
    'a retained box',
    async (w) => released(w, await leaseOn(w.engine, { ...long, keep: true }), 'none'),
    /^Will not be deleted automatically/,
    /stop lh_/,
  ],
  [
    'a held box',
    async (w) => {
      const lease = await leaseOn(w.engine, long)
      await addHold(w.engine.context, root, { targetType: 'lease', targetID: lease.id, reason: 'debugging', durationSeconds: 7200 })
      return released(w, lease, 'held')
    },
    /^Will not be deleted before .*14:00:00.*resumes/,
    /hold remove hd_/,
  ],
  [
    'a held and retained box',
    async (w) => {
      const id = await released(w, await leaseOn(w.engine, { ...long, keep: true }), 'none')
      await addHold(w.engine.context, root, { targetType: 'lease', targetID: id, reason: 'debugging' })
      return id
    },
    /^Will not be deleted until/,
    /hold remove hd_.*stop lh_/s,
  ],
  [
    'a frozen orphan',
    async (w) => {
      const key = await sweptOrphan(w)
      await addFreeze(w.engine.context, root, { reason: 'provider outage' })
      return key
    },
    /^Will not be deleted until .*no end time.*12:(1[6-9]|2\d):/,
    /freeze --lift/,
  ],
  [
    'an orphan in quarantine',
    sweptOrphan,
    /^Will be deleted by a sweep at .*12:16:00.* at the earliest, and at .* at the latest/,
    /hold add process\/here\//,
  ],
  [
    'an orphan in report mode',
    (w) => {
      w.settings.mode = 'report'
      return sweptOrphan(w)
    },
    /^Will be stopped.* by its backstop.*will not be deleted .*"report"/,
    /LEASEHOLD_ORPHAN_CLEANUP_MODE=approve/,
  ],
  [
    'an orphan in a waiting plan',
    async (w) => {
      w.engine.context.orphanShareExempt = 1
      for (let i = 0; i < 2; i++) await w.orphan()
      const key = await sweptOrphan(w)
      await w.sweep(900)
      return key
    },
    /will be deleted only after plan pl_\w{12} is approved/,
    /plans approve pl_\w{12} --reason/,
  ],
  ['a clone with copied tags', (w) => copy(w, {}), /^Will not be deleted .*manual review/, /delete it at the provider/],
  [
    'an unmanaged resource',
    (w) => copy(w, { ref: 'zzzzzzzzzzzz', installation: null, attempt: null }),
    /^Will never be deleted/,
    /No action/,
  ],
  ['a deleted box', async (w) => released(w, await leaseOn(w.engine, long), 'gone'), /^Already deleted.*12:00:00/, /receipt \w+/],
  [
    'a failed deletion',
    async (w) => {
      w.provider.onRemove = () => ({ kind: 'denied', permission: 'boxes.delete' })
      return released(w, await leaseOn(w.engine, long), 'failed')
    },
    /^Will be deleted .*retry at .*12:05:00/,
    /grant the permission.*stop lh_.*admin removals show rm_/s,
  ],
]

eachStore('the short answer', (open) => {
  const { world, ask } = explaining(open)

  it.each(situations)('explains %s', async (_name, arrange, result, next) => {
    const w = await world({ mode: 'delete' })
    const view = await ask(w, await arrange(w))
    const text = explanationText(cli, view, false)
    expect([...text.matchAll(/^(?:Result|Then): +(.*)/gm)].map(([, line]) => line).join(' ')).toMatch(result)
    expect(text).toMatch(/^Next:.*\nEvidence:/m)
    const steps = /^Next:(.*?)\n\n/ms.exec(explanationText(cli, view, true))?.[1] ?? ''
    expect(steps).toMatch(next)
    expect(steps).not.toContain('#')
    expect(text.trimEnd().split('\n').length).toBeLessThanOrEqual(10)
    const coordinator = await startCoordinator()
    const box = sandbox(coordinator.url)
    onTestFinished(async () => {
      box.remove()
      await coordinator.close()
    })
    // The empty coordinator knows none of the IDs, but each command must parse.
    for (const [, line = ''] of steps.matchAll(/: {2}leasehold (.*)$/gm)) expect((await box.run(line.split(' '))).status, line).not.toBe(2)
    expect(explanationText(cli, view, true)).toMatch(/^TIME +SOURCE +EVIDENCE\n\d{4}-/m)
  })

  it('names the keep label, and --keep', async () => {
    const w = await world()
    const { lease, key } = await w.orphan()
    const box = w.provider.boxes.get(lease.cloudID ?? '') as ListedResource
    w.provider.boxes.set(box.resource.nativeId, { ...box, labels: { ...box.labels, keep: 'yes' } })
    await w.sweep()
    expect(explanationText(cli, await ask(w, key), false)).toMatch(/^Blocked by:.*keep=yes/m)
    const kept = await released(w, await leaseOn(w.engine, { ...long, keep: true }), 'none')
    expect(explanationText(cli, await ask(w, kept), false)).toMatch(/^Reason:.*--keep/m)
  })

  it('drops a keep label that was removed since the sweep, and still names a freeze', async () => {
    const w = await world()
    const { lease, key } = await w.orphan()
    const box = w.provider.boxes.get(lease.cloudID ?? '') as ListedResource
    w.provider.boxes.set(box.resource.nativeId, { ...box, labels: { ...box.labels, keep: 'yes' } })
    await w.sweep()
    await addFreeze(w.engine.context, root, { reason: 'incident' })
    const freeze = { what: expect.stringContaining('incident') }
    expect((await ask(w, key)).heldBack).toMatchObject([freeze, { what: expect.stringContaining('keep=yes') }])
    w.provider.boxes.set(box.resource.nativeId, box)
    expect((await ask(w, key)).heldBack).toMatchObject([freeze])
  })

  it('has the steps of a subject without a forecast in a field', async () => {
    const w = await world()
    const lease = await leaseOn(w.engine, long)
    await w.sweep()
    const [ofBackend, ofLease] = [await ask(w, 'default/local'), await ask(w, lease.id)]
    const command = 'leasehold sweep'
    expect([ofBackend.forecast, ofBackend.next]).toMatchObject([undefined, [{ command }]])
    expect(explanationText(cli, ofBackend, false)).toContain(`:  ${command}\n`)
    expect(ofLease.next).toBeUndefined()
  })

  it('escapes control characters in names and reasons', async () => {
    const w = await world()
    const view = await ask(w, (await leaseOn(w.engine, long)).id)
    const forged = 'a\nResult: nothing\u0007'
    const text = explanationText(
      cli,
      { ...view, subject: forged, heldBack: [{ what: forged, until: null }], why: forged, tree: { ...view.tree, fact: forged } },
      true,
    )
    expect(text.match(/^Result:/gm)).toHaveLength(1)
    expect(text).not.toContain('\u0007')
  })

  describe('of a receipt', () => {
    it('gives the result, the reason and the next step', async () => {
      const w = await world()
      const text = async (id: string): Promise<string> => shortReceiptText(cli, await readReceipt(w.engine.context, root, id))
      const lease = await leaseOn(w.engine, long)
      expect(await text(lease.id)).toMatch(/^Result: +nothing was deleted.*\nNext: .*: +leasehold explain lh_/m)
      const done = await text(await released(w, lease, 'gone'))
      expect(done).toMatch(/^Result: +Deleted by Leasehold.*12:00:00.*^Reason: .*\[released\].*^Next: +No action.*--verbose$/ms)
      expect(done.split('\n').length).toBeLessThanOrEqual(10)
      w.provider.onRemove = () => ({ kind: 'denied', permission: 'boxes.delete' })
      expect(await text(await released(w, await leaseOn(w.engine, long), 'failed'))).toMatch(
        /not verified.*boxes\.delete.*leasehold explain rm_/s,
      )
    })
  })
})
