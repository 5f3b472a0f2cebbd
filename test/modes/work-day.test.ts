/**
 * A random day in a work tree, checked against the manual's rules as this file states them. Unless the user asked, no box is deleted
 * before the manual's time, nor before the time that `explain` last gave. `LEASEHOLD_DAY_SEED` picks another day. Times are in minutes.
 */
import { createHash } from 'node:crypto'
import { expect, it } from 'vitest'
import { withOwnDocker } from '../support/services/docker-suite.ts'
import { tier } from '../support/tiers.ts'
import { openWorkTree } from './work-tree-world.ts'
import { modes, slow } from './world.ts'

const seed = process.env.LEASEHOLD_DAY_SEED ?? '1'
const rounds = tier === 'release' ? 4 : 1
const day = 24 * 60
/** A renewal that would add less than 1% is skipped, so these are a minute short. */
const [ttl, idle] = [89, 29]

const manualTime = (mode, { name, isKept, expiresAt, unsavedAt = -Infinity, heldUntil = -Infinity, detachedUntil }) => {
  if (mode === 'coordinator') return expiresAt
  const wait = name === 'dev' && detachedUntil === undefined ? 60 : 7 * day
  return isKept ? Infinity : Math.max(expiresAt + wait, unsavedAt + 7 * day, heldUntil + 7 * day)
}

withOwnDocker('a random day in a work tree', () =>
  it.each(modes)(`loses no box early in mode %s (seed ${seed})`, { timeout: 3 * slow.timeout }, async (mode) => {
    const { cli, ok, json, pass, boxes, begin, home, docker, read } = await openWorkTree(mode)
    const [log, known, named] = [[], new Map(), new Map()]
    let [draws, skipped, branch] = [0, 0, 'main']
    const now = () => skipped + Date.now() / 60_000
    const random = () => {
      draws += 1
      return createHash('sha256').update(`${seed} ${draws}`).digest().readUInt32BE()
    }
    const pick = (list) => list[random() % list.length]
    const story = (box) => [...log, JSON.stringify(box)].join('\n')

    const explain = async (box) => {
      const askedAt = now()
      const { at, forecast } = await json(`explain ${box.id}`)
      const ends = forecast.ends.filter(({ action, by }) => action === 'delete' && by !== 'cleanup')
      box.promisedAt = askedAt + Math.min(...ends.map(({ earliest }) => (Date.parse(earliest) - Date.parse(at)) / 60_000))
    }
    const check = async (mayGo = () => false) => {
      const found = await boxes('lease')
      for (const box of [...known.values()].filter(({ id }) => found[id] === undefined)) {
        if (!mayGo(box)) expect(now(), story(box)).toBeGreaterThanOrEqual(Math.max(manualTime(mode, box), box.promisedAt))
        known.delete(box.id)
      }
      for (const box of [...known.values()].filter(({ hasFile }) => hasFile)) expect(await read(box.id, 'mine'), story(box)).toBe('mine\n')
    }
    /** Runs a command that asks for a box by its name, and follows what that does to the box. */
    const use = async (reuse, command, facts = {}) => {
      const [name, startedAt] = [reuse === '.' ? branch : reuse, now()]
      const before = known.get(named.get(name))
      log.push(`uses ${name}`)
      const result = await command(`--reuse ${reuse} --no-sync`)
      const { id, keep, cloudID } = await json(`status ${reuse}`)
      const outlivesExpiry = mode === 'direct' && (name !== 'dev' || before?.isKept)
      if (before && (outlivesExpiry || now() < before.expiresAt)) expect(id, story(before)).toBe(before.id)
      const box = { isKept: false, ...known.get(id), id, cloudID, name, ...facts }
      box.expiresAt = startedAt + (startedAt < box.detachedUntil ? ttl : idle)
      expect(keep, story(box)).toBe(box.isKept)
      known.set(id, box)
      named.set(name, id)
      await explain(box)
      return { box, result }
    }
    const run = (reuse, flags = '', facts = {}) =>
      use(reuse, (own) => ok(`run ${own}${flags} -- echo mine > mine`), { ...facts, hasFile: true })
    /** Another repository's command then starts automatic cleanup, with a setting that must shorten nothing. */
    const pause = async (minutes) => {
      log.push(`${minutes} minutes pass`)
      await pass(minutes)
      skipped += minutes
      if (mode === 'direct') await ok('warmup --reuse other --slug other --keep', 'b', { LEASEHOLD_AUTO_CLEANUP: '1s' })
      for (const { out, err } of mode === 'direct' ? [await cli('list'), await cli('doctor')] : [])
        if (/"leasehold cleanup( --direct)?"/.test(out + err)) await cli('cleanup')
      await check()
    }
    const changeBranch = () => {
      branch = pick(['main', 'fix', 'spike'].filter((one) => one !== branch))
      home(`git checkout -qB ${branch}`)
    }
    const tidy = async () => {
      log.push(`stops the boxes from ${branch}`)
      await cli('stop --reuse .')
      await cli('stop --reuse .')
      await check((box) => box.name === branch && !box.isKept && !box.isUnread)
    }

    const detach = (script) => {
      // The image has no /tmp, so the output would be kept in memory.
      const start = (own) => ok(`run ${own} -- mkdir -p /tmp`).then(() => ok(`run ${own} --detach --replace -- ${script}`))
      return use('.', start, { detachedUntil: now() + ttl, isUnread: true })
    }
    /** Only without a coordinator does a box stop and wait. */
    const whileAsleep = (work) => async () => {
      const { box } = await run('.')
      await pause(200)
      await work(box)
    }
    const directActions = {
      prune: whileAsleep(async () => {
        await docker(pick(['network', 'system']), 'prune', '--force')
        await run('.')
      }),
      freeze: whileAsleep(async () => {
        await ok('freeze --reason incident')
        const { box } = await run('.')
        await ok('freeze --lift')
        await explain(box)
      }),
      hold: whileAsleep(async (box) => {
        if (box.isKept) return
        const { id } = await json(`hold add ${box.id} --reason evidence`)
        const { box: held } = await run('.')
        await pause(2 * day)
        held.heldUntil = now()
        await ok(`hold remove ${id}`)
        await explain(held)
        await pause(6 * day)
      }),
    }
    const actions = {
      ...(mode === 'direct' && directActions),
      lunch: () => run('dev').then(() => pause(pick([40, 80]))),
      async wake() {
        await run('.')
        await pause(pick([100, day, 6 * day]))
        await run('.')
      },
      keepLater: () => run('.').then(() => run('.', ' --keep', { isKept: true })),
      detach: () => detach('sleep 600'),
      async readLogs() {
        const { box } = await detach('echo 42')
        await expect.poll(() => docker('exec', box.cloudID, 'cat', `/.leasehold-guard/tmp/${box.id}/status`)).toMatch(/^0 /)
        changeBranch()
        await tidy()
        if (mode === 'direct') await pause(pick([200, 4 * day]))
        expect((await ok(`logs ${box.id} --follow`)).out, story(box)).toBe('42\n')
        box.isUnread = false
      },
      async rename() {
        const { box } = await run('.')
        await docker('rename', box.cloudID, 'evidence')
        const { id } = await json('hold add evidence --reason evidence')
        expect((await cli(`stop ${box.id}`)).status, story(box)).toBe(7)
        await docker('rename', 'evidence', box.cloudID)
        expect(await docker('exec', box.cloudID, 'cat', 'mine'), story(box)).toContain('mine')
        await ok(`hold remove ${id}`)
        await ok(`stop ${box.id}`)
        await check((one) => one === box)
        named.delete(box.name)
      },
      failDownload: () => use('.', (own) => cli(`run ${own} --download missing -- true`), { unsavedAt: now() - 1 }),
      async attach() {
        const { box, result: client } = await use(pick(['.', 'dev']), begin)
        await pause(pick([19, 100, 100]))
        await cli(`heartbeat ${box.id}`)
        await client[pick(['end', 'kill'])]()
        await check()
        if (known.has(box.id)) await explain(box)
      },
      pause: () => pause(pick([19, 200, 4 * day])),
    }
    for (let round = 0; round < rounds; round += 1) {
      const order = Object.keys(actions).map((name) => [random(), name])
      for (const [, name] of order.toSorted(([a], [b]) => a - b)) {
        log.push(name)
        await actions[name]()
        if (pick([true, true, false])) changeBranch()
        await (pick([true, true, false]) ? tidy() : check())
      }
    }
    await pause(9 * day)
    expect([...known.values()].filter((box) => manualTime(mode, box) !== Infinity)).toEqual([])
  }),
)
