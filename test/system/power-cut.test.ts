/**
 * Records direct commands on a real Engine once. Then, for each of their flushes, it restores only what was on disk before that flush, and
 * compares it with what the Engine and the user had been told by then.
 */
import { mkdtempSync, readFileSync, readlinkSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { isDeepStrictEqual } from 'node:util'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { openClaims } from '../../src/store/claims.ts'
import { boxAt } from '../cli/boxes/box.ts'
import { openBoxes } from '../providers/docker/support.ts'
import { executable } from '../support/coordinator.ts'
import { seedData } from '../support/databases.ts'
import { openFlushHook } from '../support/disk/flushes.ts'
import { restoreImage, trackDisk } from '../support/disk/power-cut.ts'
import { withDocker } from '../support/services/docker-suite.ts'

const marker = 'direct/leasehold.db.mark'

withDocker('a power cut in direct mode', () => {
  let root, boxes, hook, day
  beforeAll(async () => {
    root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-power-')))
    boxes = await openBoxes()
    hook = await openFlushHook(root)
    day = await record({}, async ({ type, user }) => {
      const run = (ttl) => ['run', '--reuse', 'warm', '--ttl', ttl, '--sync', '--', 'cat', 'edited']
      user.write({ edited: 'first' })
      await type('create', run('1h'))
      user.write({ edited: 'second' })
      // A run that also extends the TTL makes the most flushes.
      await type('warm run', run('2h'))
      const [id] = openClaims(user.data).ids()
      const hold = JSON.parse(await type('hold', ['hold', 'add', id, '--reason', 'wanted', '--json']))
      await type('end of the hold', ['hold', 'remove', hold.id])
      await type('stop', ['stop', id])
    })
  })
  afterAll(async () => {
    hook.close()
    await boxes.dispose()
    rmSync(root, { recursive: true })
  })

  const record = async (variables, play) => {
    const home = mkdtempSync(join(root, 'home-'))
    const data = mkdtempSync(join(root, 'data-'))
    seedData(data, 'direct')
    const user = { ...boxAt(home, '', { LEASEHOLD_DATA: data, XDG_STATE_HOME: home }), data }
    const settings = ['--image', boxes.engine.image, '--set', `host=${boxes.proxy.host}`, '--set', 'pull=never']
    await user.inProcess.cli(['backend', 'add', 'boxes', '--provider', 'docker', '--default', ...settings])
    const disk = trackDisk(data)
    const cuts = []
    boxes.proxy.seen.length = 0
    const count = (pattern) => boxes.proxy.seen.filter((call) => pattern.test(call)).length
    const type = async (step, words) => {
      const { child, said, ended } = user.start([executable, ...words], { env: { ...hook.observed, ...variables } })
      child.stdin.end()
      hook.onFlush = (link) => {
        // The marker is never flushed. The worst case is that its newest content has reached the disk anyway.
        const image = disk.image().set(marker, readFileSync(join(data, marker)))
        const calls = { creates: count(/^POST .*\/create/), deletes: count(/^DELETE /) }
        const holds = step === 'hold' && said.out !== '' ? 1 : 0
        cuts.push({ step, file: relative(data, readlinkSync(link)), image, ...calls, holds })
        disk.flush(link)
      }
      const { status, out, err } = await ended
      expect(status, err).toBe(0)
      return out
    }
    await play({ type, user })
    return { user, cuts }
  }

  /** Starts a command on what the cut has left, and says what is wrong. */
  const problemsAfter = async ({ data, inProcess }, { image, creates, deletes, holds }) => {
    restoreImage(data, image)
    const { status, err } = await inProcess.cli(['hold', 'list'])
    using database = new DatabaseSync(join(data, 'direct/leasehold.db'), { readOnly: true })
    const count = (rows) => database.prepare(`select count(*) as count from ${rows}`).get().count
    const isRecorded = count('ledger join attempts using (ref) where called_at is not null') > 0
    const isClaimed = openClaims(data).list().claims.length > 0 || count("instances where state = 'terminated'") > 0
    const checks = {
      [`the next command failed: ${err}`]: status !== 0,
      'a box is unrecorded': creates > 0 && !isRecorded,
      'a box has no claim': creates > 0 && !isClaimed,
      'an intent is lost': deletes > 0 && count("audit where kind = 'intent'") === 0,
      'a hold is lost': count('holds where removed_at is null') < holds,
      'a restore is detected': count('stops') > 0,
    }
    return Object.keys(checks).filter((problem) => checks[problem])
  }

  const problemsOf = async ({ user, cuts }) => {
    const problems = new Set()
    // Of several cuts that leave the same files, the last one has the most to lose.
    const distinct = cuts.filter((cut, at) => cut.holds !== cuts[at + 1]?.holds || !isDeepStrictEqual(cut.image, cuts[at + 1].image))
    for (const cut of distinct) for (const problem of await problemsAfter(user, cut)) problems.add(`${cut.step}: ${problem}`)
    return [...problems]
  }

  it('can interrupt a warm run at no more than 17 flushes', () => {
    const files = day.cuts.filter(({ step }) => step === 'warm run').map(({ file }) => file)
    expect(files).toContain('direct/leasehold.db')
    expect(files.length, files.join('\n')).toBeLessThanOrEqual(17)
  })

  it('loses no box, intent or hold, and is not taken for a restore', async () => {
    expect(day.cuts.at(-1)).toMatchObject({ creates: expect.toSatisfy(Boolean), deletes: expect.toSatisfy(Boolean) })
    expect(await problemsOf(day)).toEqual([])
  })

  it('can leave a lease without a claim, and the advice of stop then ends it', async () => {
    const { data, inProcess } = day.user
    restoreImage(data, day.cuts.find(({ file }) => file.startsWith('claims/')).image)
    const [{ id }] = JSON.parse((await inProcess.cli(['list', '--json'])).out)
    const { err } = await inProcess.cli(['stop', id])
    expect(err).toContain('interrupted before a box existed')
    for (const [, line] of err.matchAll(/"leasehold (.*?)"/g)) expect(await inProcess.cli(line.split(' '))).toMatchObject({ status: 0 })
    expect(JSON.parse((await inProcess.cli(['status', id, '--json'])).out)).toMatchObject({ state: 'released', cleanup: { state: 'gone' } })
  })

  it('loses a box, an intent and a hold, and is taken for a restore, if no commit is flushed', async () => {
    const mutant = join(root, 'no-flush.cjs')
    writeFileSync(mutant, "require('node:fs').fdatasync = (_descriptor, done) => done(null)")
    const recorded = await record({ NODE_OPTIONS: `--require ${mutant}` }, async ({ type }) => {
      await type('run', ['run', '--', 'true'])
      await type('hold', ['hold', 'add', 'default', '--type', 'project', '--reason', 'wanted'])
    })
    expect(await problemsOf(recorded)).toEqual(
      expect.arrayContaining(['run: a box is unrecorded', 'run: an intent is lost', 'hold: a hold is lost', 'run: a restore is detected']),
    )
  })
})
