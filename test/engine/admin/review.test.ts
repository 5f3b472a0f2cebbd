/** The review queue, and findings that an operator resolves or dismisses. */
import { afterEach, expect, it } from 'vitest'
import { listFindings, readStatus, reviewFinding } from '../../../src/engine/admin/index.ts'
import { reportFinding } from '../../../src/engine/record.ts'
import { findingCodes, type FindingCode } from '../../../src/model/codes.ts'
import { quietCleanup } from '../../support/metrics.ts'
import { createMetrics } from '../../../src/telemetry/metrics.ts'
import { graceSeconds, openCases, type Case } from '../../simulation/cases/support.ts'
import { approver, groupOn, release, removalOf, vanish } from '../../simulation/removals/support.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'

eachStore('the review queue', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())
  const status = (one: Case, actor = root) => readStatus(one.engine.context, actor, { version: 'test', expiryPaused: null })
  const listed = (one: Case, state: 'open' | 'resolved') => listFindings(one.engine.context, root, { state, limit: 100 })
  const review = (one: Case, id: string, action: 'resolve' | 'dismiss', actor = approver) =>
    reviewFinding(one.engine.context, actor, id, { action, reason: 'a known clone' })
  const withClone = async () => {
    const one = await cases.open(await open())
    const clone = one.cloud.copy((await one.lease()).cloudID)
    await one.sweep()
    const [finding] = await listed(one, 'open')
    expect(finding?.code).toBe('contradiction')
    return { one, clone, id: finding?.id ?? '' }
  }

  it('counts what waits, says for how long and how to resolve it, and exports both as metrics', async () => {
    const one = await cases.open(await open(), { config: { group: 'full', onMissingMember: 'stop' } })
    expect((await status(one)).review).toEqual({ findings: 0, resources: 0, oldestAgeSeconds: 0, items: [] })
    const { lease, ids } = await groupOn(one)
    vanish(one, ids.ip)
    await release(one, lease)
    await one.advance(0)
    const removal = await removalOf(one)
    for (let made = 0; made < 11; made++) await one.orphan()
    await one.sweep()
    await one.sweep(graceSeconds)
    const { review: queue } = await status(one)
    expect(queue).toMatchObject({ findings: 2, resources: 12, oldestAgeSeconds: 60 + graceSeconds })
    expect(queue.items.map(({ command }) => command)).toEqual([
      expect.stringContaining(`leasehold admin removals acknowledge ${removal.id} --fingerprint `),
      expect.stringMatching(/^leasehold plans pl_\w+$/),
    ])
    const metrics = await createMetrics({ ofProcess: false }).render({ status: await status(one), ...quietCleanup }, false)
    expect(metrics).toContain('\nleasehold_review_resources 12\n')
    expect(metrics).toContain(`\nleasehold_review_oldest_age_seconds ${60 + graceSeconds}\n`)
    expect((await status(one, { ...root, project: 'other' })).review.findings).toBe(0)
  })

  it.each([
    ['report', 1],
    ['delete', 0],
  ] as const)('counts an orphan in mode %s as %i', async (mode, resources) => {
    const one = await cases.open(await open(), { mode })
    await one.orphan()
    await one.sweep()
    expect((await status(one)).review.resources).toBe(resources)
  })

  it('hides a dismissed finding until it changes, without a reminder and without deleting anything', async () => {
    const { one, clone, id } = await withClone()
    expect((await status(one)).review.items[0]?.command).toBe(`leasehold findings dismiss ${id} --reason TEXT`)
    one.settings.reportEveryMs = 1_000
    expect(await review(one, id, 'dismiss')).toMatchObject({
      state: 'resolved',
      review: { action: 'dismiss', by: 'pat', reason: 'a known clone' },
    })
    await review(one, id, 'dismiss')
    await one.sweep(graceSeconds)
    expect([await listed(one, 'open'), await one.events('finding.standing'), (await status(one)).counts.findings]).toEqual([[], [], 0])
    expect([(await listed(one, 'resolved')).length, (await one.events('finding.dismissed')).length, one.isRunning(clone.id)]).toEqual([
      1,
      1,
      true,
    ])
    one.cloud.addTags(clone.id, { team: 'web' })
    await one.sweep()
    expect(await listed(one, 'open')).toMatchObject([{ id, review: null }])
  })

  it('opens a resolved finding again if its condition persists', async () => {
    const { one, id } = await withClone()
    await review(one, id, 'resolve')
    expect(await listed(one, 'open')).toEqual([])
    await one.sweep()
    expect(await listed(one, 'open')).toMatchObject([{ code: 'contradiction', review: null }])
  })

  it.each(['resolve', 'dismiss'] as const)('can %s every kind of finding, and audits it', async (action) => {
    const one = await cases.open(await open())
    const codes = Object.keys(findingCodes) as FindingCode[]
    const about = {
      project: null,
      scope: null,
      target: { type: 'resource', id: 'simulated/sim-a/x', name: 'x' },
      message: 'm',
      evidence: {},
    }
    for (const code of codes) await one.store.write((tx) => reportFinding(tx, { ...about, code }))
    for (const { id } of await listed(one, 'open')) await review(one, id, action)
    expect([await listed(one, 'open'), (await status(one)).review.findings]).toEqual([[], 0])
    const audit = await one.store.read(({ db }) => db.selectFrom('audit').select('body').execute())
    expect(audit.filter(({ body }) => body.includes(`finding-${action}`))).toHaveLength(codes.length)
  })

  it('refuses a user, another project, an unknown id and an empty reason', async () => {
    const { one, id } = await withClone()
    await expect(review(one, id, 'dismiss', ann)).rejects.toMatchObject({ code: 'forbidden' })
    await expect(review(one, id, 'dismiss', { ...approver, project: 'other' })).rejects.toMatchObject({ code: 'not_found' })
    await expect(review(one, 'fd_0', 'resolve')).rejects.toMatchObject({ code: 'not_found' })
    await expect(reviewFinding(one.engine.context, root, id, { action: 'dismiss', reason: ' ' })).rejects.toMatchObject({
      code: 'bad_request',
    })
    expect(await listed(one, 'open')).toHaveLength(1)
  })
})
