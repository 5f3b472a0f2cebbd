import { cpSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { Claim } from '../../src/model/direct/claim-file.ts'
import { movingKeys } from '../../src/model/direct/labels.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import { tableCasesAt } from '../support/direct-table.ts'
import { patience, until } from '../support/until.ts'
import { directWorld } from './direct-world.ts'
import { skipDirectWaits } from './in-process.ts'
import { cleaningEnds } from '../support/leftovers.ts'

const edit = (change: Partial<Claim>) => (file: string) =>
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...change }))

describe('cleanup', { timeout: 90_000 * patience }, () => {
  it('gives every verdict of the fixture with its reason, in a dry run and a real run', async () => {
    const world = directWorld()
    await world.json('backend add sim --provider simulated --set group=machine')
    const now = Math.floor(Date.now() / 1000) + 600
    const wanted = []
    // A box without labels has no proof of ownership. The next test covers it.
    for (const { labels, action, reason } of tableCasesAt(now).filter((one) => one.reason !== 'labels_missing')) {
      const { id, cloudID } = await world.warmup()
      const fixed = Object.entries(world.cloud.get(cloudID)!.tags!).filter(([key]) => !movingKeys.some((one) => one === key))
      world.cloud.setTags(cloudID, { ...Object.fromEntries(fixed), ...labels })
      wanted.push({ leaseID: id, cloudID, action, reason })
    }
    wanted.sort((a, b) => a.leaseID.localeCompare(b.leaseID))
    world.sql(`update clock set frozen_ms = ${now * 1000 + 999}`)
    const everything = async () => [
      world.cloud.all(),
      world.claims.list(),
      await world.json('list --limit 500'),
      await world.json('admin audit list'),
    ]
    const before = await everything()
    const dry = await world.cleanup('--dry-run')
    const printed = await world.run('machine cleanup --dry-run')
    expect(dry.decisions).toMatchObject(wanted)
    expect(await everything()).toEqual(before)

    const real = await world.run('cleanup')
    expect([real.status, real.out]).toEqual([0, printed.out])
    expect(real.out.trimEnd().split('\n')).toEqual(
      wanted.map((one) => expect.stringMatching(`^${one.action} +lease=${one.leaseID} .* reason=${one.reason} \\(.+\\)$`)),
    )
    const left = wanted.filter((one) => one.action === 'skip')
    expect(new Set(world.machines())).toEqual(new Set(left.map((one) => one.cloudID)))
    expect(world.claims.ids()).toEqual(left.map((one) => one.leaseID))
  })

  it('leaves a claimed box whose labels are missing or name another owner, and a copy of one', async () => {
    const world = directWorld()
    const [bare, renamed, twin] = [await world.expired(), await world.expired(), await world.expired()]
    world.cloud.setTags(bare.cloudID, {})
    world.cloud.addTags(renamed.cloudID, { slug: 'other' })
    const copy = world.cloud.copy(twin.cloudID)
    expect(await world.cleanup()).toMatchObject({ status: 1, reasons: ['expired', 'not_ours', 'not_ours', 'not_ours'] })
    expect(world.machines()).toEqual([bare.cloudID, renamed.cloudID, copy.id])
  })

  it.each<[string, string, (file: string) => void]>([
    ['cut in half', 'claim_unusable', (file) => writeFileSync(file, readFileSync(file).subarray(0, 200))],
    ['of another lease', 'claim_unusable', edit({ leaseID: 'lh_000000000000' })],
    [
      'a link to a good one',
      'claim_unusable',
      (file) => {
        renameSync(file, join(file, '../../good.json'))
        symlinkSync('../good.json', file)
      },
    ],
    ['of another box', 'claim_disagrees', edit({ cloudImmutableID: 'i-99999999' })],
    ['of another account', 'claim_disagrees', edit({ providerScope: 'simulated:other' })],
    ['ready without an identity', 'claim_disagrees', edit({ cloudID: null, cloudImmutableID: null })],
    ["a coordinator's", 'claim_disagrees', edit({ coordinator: 'http://127.0.0.1:7400' })],
    ['missing', 'unclaimed', (file) => rmSync(file)],
  ])('reports a claim that is %s, never acts on it, and continues with the valid one', async (_, reason, spoil) => {
    const world = directWorld()
    const lease = await world.expired()
    await world.expired()
    spoil(world.fileOf(lease))
    expect(await world.cleanup()).toMatchObject({ status: reason === 'unclaimed' ? 0 : 1, reasons: ['expired', reason].toSorted() })
    for (const command of ['stop --reclaim', 'heartbeat', 'warmup --id'])
      expect(await world.run(`${command} ${lease.id}`)).toMatchObject({ status: 2, err: expect.stringContaining('claims adopt') })
    expect(world.machines()).toEqual([lease.cloudID])
  })

  it('continues after a failure, exits 7, keeps that claim, and finishes it next time', async () => {
    const world = directWorld()
    for (let made = 0; made < 3; made++) await world.expired()
    world.fault('delete', 'denied', { count: 1 })
    const { status, decisions } = await world.cleanup()
    const failed = decisions.filter((row) => row.outcome !== 'gone')
    expect([status, failed]).toMatchObject([7, [{ outcome: 'failed', error: expect.stringContaining('denied') }]])
    expect(world.claims.ids()).toEqual([failed[0]!.leaseID])
    expect((await world.cleanup()).status).toBe(0)
    expect([world.cloud.all(), world.claims.ids()]).toEqual([[], []])
    expect(await world.json(`receipt ${failed[0]!.leaseID}`)).toMatchObject({
      removals: [{ causeText: expect.stringContaining('expires_at=1; claim revision'), open: [], missing: [] }],
    })
  })

  it('waits for an acknowledgement if a member is missing without explanation, then continues', async () => {
    const world = directWorld()
    await world.json('backend add sim --provider simulated --set onMissingMember=stop')
    const lease = await world.expired()
    world.fault('delete', 'error-after', { count: 1 })
    for (let tries = 0; tries < 3; tries++) expect([(await world.cleanup()).status, world.cloud.all().length]).toEqual([7, 3])
    const { removalID } = (await world.json<LeaseView>(`status ${lease.id}`)).cleanup
    const { fingerprint } = await world.json<{ fingerprint: string }>(`admin removals show ${removalID}`)
    await world.json(`admin removals acknowledge ${removalID} --fingerprint ${fingerprint} --reason ours`)
    expect([(await world.cleanup()).status, world.cloud.all(), world.claims.ids()]).toEqual([0, [], []])
  })

  it('removes no claim for a box that is not found in another account', async () => {
    const world = directWorld()
    await world.json('backend add sim --provider simulated --set path=account.db')
    const lease = await world.warmup()
    const before = world.claims.list()
    const switchTo = (path: string) => world.sql(`update backends set config = json_set(config, '$.path', '${path}') where name = 'sim'`)
    switchTo('other.db')
    expect(await world.cleanup()).toMatchObject({ status: 1, reasons: ['other_account'] })
    expect((await world.json<LeaseView>(`status ${lease.id}`)).state).toBe('active')
    expect(await world.run(`stop ${lease.id}`)).toMatchObject({ status: 7, err: expect.stringContaining(lease.scope!) })
    expect(world.claims.list()).toEqual(before)
    expect(await world.run('warmup --backend sim')).toMatchObject({ status: 1, err: expect.stringContaining('no resources remain') })
    await cleaningEnds(world.data)
    expect(world.claims.ids()).toEqual([lease.id])
    switchTo('account.db')
    expect(await world.cleanup()).toMatchObject({ status: 0, reasons: ['removal_unfinished'] })
    expect(world.claims.ids()).toEqual([])
  })

  it('drops a claim only after a complete listing and an exact not-found', async () => {
    const world = directWorld()
    const lease = await world.warmup()
    world.fault('list', 'empty-page')
    expect((await world.cleanup()).reasons).toEqual(['not_expired'])
    world.cloud.clearFaults()
    world.cloud.end(lease.cloudID)
    world.fault('list', 'denied')
    expect(await world.cleanup()).toMatchObject({ status: 1, reasons: ['absence_unproved'] })
    expect(world.claims.ids()).toEqual([lease.id])
    world.cloud.clearFaults()
    // The disk of a machine that vanished is kept for one grace period, and so is the claim.
    expect(await world.cleanup()).toMatchObject({ status: 5, reasons: ['gone'] })
    expect([world.cloud.all().map(({ kind }) => kind), world.claims.ids()]).toEqual([['disk'], [lease.id]])
    world.sql('update clock set offset_ms = 901000')
    expect((await world.cleanup()).status).toBe(0)
    expect([world.cloud.all(), world.claims.ids()]).toEqual([[], []])
  })

  it('does not treat a box as gone within the consistency window (I5)', async () => {
    skipDirectWaits()
    const world = directWorld()
    await world.json('backend add sim --provider simulated --set group=machine --set visibilitySeconds=100')
    world.cloud.end((await world.warmup()).cloudID)
    expect((await world.cleanup()).reasons).toEqual(['absence_unproved'])
    world.sql('update clock set offset_ms = 700000')
    expect([(await world.cleanup()).reasons, world.claims.ids().length]).toEqual([['gone'], 1])
    // The second not-found counts one visibility window after the first.
    world.sql('update clock set offset_ms = 801000')
    expect([(await world.cleanup()).status, world.claims.ids()]).toEqual([0, []])
  })

  it('leaves a claim that is locked, or that changed after it was read', async () => {
    const world = directWorld()
    const lease = await world.expired()
    expect((await world.claims.locked(lease.id, () => world.cleanup())).reasons).toEqual(['busy'])
    world.fault('list', 'slow', { count: 1, lengthMs: 300 })
    const { cleaning } = await world.claims.locked(lease.id, async (file) => {
      const started = world.cleanup()
      await until(() => world.cloud.faults().every((one) => one.struck > 0), 'the listing')
      const [claim] = world.claims.list().claims
      file.write(claim!, claim!)
      return { cleaning: started }
    })
    expect([(await cleaning).reasons, world.machines()]).toEqual([['claim_changed'], [lease.cloudID]])
    expect([(await world.cleanup()).reasons, world.machines()]).toEqual([['expired'], []])
  })

  it('respects a keep set after its verdict, and stop still ends that box', async () => {
    const world = directWorld()
    const lease = await world.expired()
    world.fault('get', 'slow', { lengthMs: 300 })
    const cleaning = world.cleanup()
    await until(() => world.cloud.faults()[0]!.struck > 1, "the removal's own read")
    world.cloud.addTags(lease.cloudID, { keep: 'true' })
    world.cloud.clearFaults()
    expect((await cleaning).decisions).toMatchObject([{ reason: 'held', why: expect.stringContaining('keep') }])
    expect([(await world.cleanup()).reasons, world.machines()]).toEqual([['keep'], [lease.cloudID]])
    await world.json(`stop ${lease.id}`)
    expect(world.cloud.all()).toEqual([])
  })

  it('removes nothing under a freeze or a hold, or from a copy of the data folder (I10)', async () => {
    const world = directWorld()
    const lease = await world.expired()
    const copy = join(world.elsewhere, 'copy')
    cpSync(world.data, copy, { recursive: true })
    expect((await world.cleanup(`--data ${copy}`)).reasons).toEqual(['held'])
    await world.run('freeze --reason outage')
    world.cloud.addTags(lease.cloudID, { expires_at: '1' })
    expect((await world.cleanup()).reasons).toEqual(['held'])
    await world.run('freeze --lift')
    const hold = JSON.parse((await world.run(`hold add ${lease.id} --reason look --for 1h --json`)).out)
    world.cloud.addTags(lease.cloudID, { expires_at: '1' })
    expect((await world.cleanup()).reasons).toEqual(['held'])
    expect([(await world.run(`stop ${lease.id}`)).status, world.machines()]).toEqual([7, [lease.cloudID]])
    await world.run(`hold remove ${hold.id}`)
    expect([(await world.cleanup()).reasons, world.machines()]).toEqual([['removal_unfinished'], []])
  })

  it('exits 2 and names the setting when a coordinator is configured and stopped, also with --direct', async () => {
    const world = directWorld()
    const lease = await world.expired()
    const url = 'http://127.0.0.1:1'
    const refused = (setting: string) => ({ status: 2, out: '', err: expect.stringMatching(`configured by [^"]*${setting}`) })
    expect(await world.run(`cleanup --url ${url}`)).toEqual(refused('--url'))
    expect(await world.run('cleanup --dry-run', { environment: { ...world.environment, LEASEHOLD_URL: url } })).toEqual(
      refused('LEASEHOLD_URL'),
    )
    writeFileSync(join(world.elsewhere, 'leasehold.yml'), `url: ${url}\n`)
    expect(await world.run('machine cleanup --config leasehold.yml', { folder: world.elsewhere })).toEqual(refused('leasehold.yml'))
    writeFileSync(join(world.data, 'admin.token'), 'secret\n')
    expect(await world.run('cleanup')).toEqual(refused('admin.token'))
    expect(world.machines()).toEqual([lease.cloudID])
    expect([(await world.cleanup('--direct')).status, world.machines()]).toEqual([0, []])
  })

  it('can be limited to one provider, and refuses an unknown one', async () => {
    const world = directWorld()
    const lease = await world.expired()
    expect([(await world.cleanup('--provider process')).reasons, world.machines()]).toEqual([[], [lease.cloudID]])
    expect((await world.run('cleanup --provider dokcer')).status).toBe(2)
    expect((await world.cleanup('--provider simulated')).reasons).toEqual(['expired'])
  })
})
