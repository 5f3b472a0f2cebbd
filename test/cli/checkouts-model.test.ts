/** Random runs of two checkouts in one box, between edits, commits, installs and new ignore rules. Some overlap, and some are cut off. */
import * as fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { Transform } from 'node:stream'
import fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { patience, until } from '../support/until.ts'
import { filesIn, sh } from './boxes/checkout.ts'
import { busyBox, localBox } from './boxes/local.ts'
import { interrupted, runnerAt, standInLease, syncSeeds } from './boxes/runner.ts'

/** Ends the input of each script after this many bytes. */
const cutOff = (box, limit) => ({
  ...box,
  async open(words) {
    const channel = await box.open(words)
    let left = limit
    const stdin = new Transform({
      transform(chunk, _encoding, done) {
        if (left > 0) this.push(chunk.subarray(0, left))
        if (left > 0 && left <= chunk.length) this.push(null)
        left -= chunk.length
        done()
      },
    })
    stdin.pipe(channel.stdin.on('error', () => {}))
    return { ...channel, stdin }
  },
})

const path = fc.constantFrom('a', 'a', 'src/b c', 'src/deep/d', 'notes.log')
const change = fc.record({ path, deletes: fc.constantFrom(false, false, false, true) })
const step = fc.record({
  switches: fc.constantFrom(false, false, false, true),
  first: fc.constantFrom('nothing', 'edit', 'edit', 'edit', 'commit', 'commit', 'lockfile', 'ignore'),
  action: fc.constantFrom('run', 'run', 'run', 'back', 'back', 'back', 'back', 'fetch', 'fetch', 'download'),
  meanwhile: fc.constantFrom('nothing', 'nothing', 'edit', 'edit', 'run', 'back', 'interrupt'),
  atHome: change,
  inBox: fc.tuple(change, change),
  cut: fc.constantFrom(...Array.from({ length: 20 }, () => null), 150, 300, 600),
})

const install = { run: 'cat lock >> patched; mkdir -p deps; cp lock deps', files: ['lock'] }
const differing = (a, b) => Object.keys({ ...a, ...b }).filter((name) => a[name] !== b[name])

const openWorld = (seed) => {
  const { folder: root, remove } = scratchFolder()
  onTestFinished(remove)
  const there = join(root, 'there')
  fs.mkdirSync(there)
  const whole =
    seed % 2 === 0 && fs.existsSync('/bin/busybox') ? busyBox(there, root) : localBox(there, { PATH: process.env.PATH, HOME: root })
  const lease = standInLease()
  let count = 1000
  const world = {
    there,
    cut: null,
    /** The checkout that synced last, and the paths that commands have deleted since. */
    lastSynced: null,
    deleted: new Set(),
    /** Each content is unique. This has those that a command wrote and that never came home, with the command's checkout. */
    madeInBox: new Map(),
    /** Contents that came home without joining the box's list: by a download, or before a cut. */
    unlisted: new Set(),
    change(folder, { path: name, deletes }) {
      const file = join(folder, name)
      if (deletes) return fs.rmSync(file, { force: true })
      count += 1
      fs.mkdirSync(dirname(file), { recursive: true })
      fs.writeFileSync(file, `content-${count}`)
      // The kernel's clock may not have ticked since the last write.
      fs.utimesSync(file, count, count)
    },
    has: (folder, content) => sh(root, `grep -rlF ${content} ${folder} || :`) !== '',
    checkouts: ['one', 'two'].map((name) => {
      sh(root, `git init -qb main ${name}; cd ${name}; echo deps > .gitignore; echo same | tee lock patched a; git add .; git commit -qm 1`)
      const folder = join(root, name)
      const ignores = (file) => file.startsWith('deps/') || (file.endsWith('.log') && sh(folder, `git check-ignore ${file} || :`) !== '')
      return { folder, ignores, ...runnerAt(folder, lease, whole, () => (world.cut === null ? whole : cutOff(whole, world.cut))) }
    }),
  }
  return world
}

/** Whatever a transfer replaced at home is in git's index, or in a backup that it named. */
const checkBackups = (world, { folder, backups }, before, said) => {
  const after = filesIn(folder)
  for (const name of differing(before, after)) {
    world.madeInBox.delete(after[name])
    if (world.cut !== null || said.includes('downloaded')) world.unlisted.add(after[name])
    if (!(name in before) || name.startsWith('deps/') || sh(folder, `git show ':${name}' || :`) === before[name]) continue
    expect([world.has(backups, before[name].trim()), said], `the backup of ${name}`).toEqual([true, expect.stringContaining(backups)])
  }
}

/** @returns the edits that the sync replaced */
const checkSync = (world, checkout, before) => {
  const [home, box] = [filesIn(checkout.folder), filesIn(world.there)]
  expect(home, 'a sync changes nothing at home').toEqual(before.home)
  const sent = Object.fromEntries(Object.entries(home).filter(([name]) => !checkout.ignores(name)))
  const wanted = { ...sent, patched: home.patched + home.lock, 'deps/lock': home.lock }
  const mayStay = (name) => !(name in wanted) && (world.madeInBox.has(box[name]) || world.unlisted.has(box[name]))
  expect(
    differing(wanted, box).filter((name) => !mayStay(name)),
    'outdated files',
  ).toEqual([])
  const replaced = differing(before.box, box).filter((name) => world.madeInBox.has(before.box[name]))
  expect(
    replaced.filter((name) => !world.has('there/.leasehold-tree', before.box[name])),
    'edits without an archive',
  ).toEqual([])
  world.lastSynced = checkout
  world.deleted.clear()
  return replaced
}

const fetchAll = async (world, checkout) => {
  const before = filesIn(checkout.folder)
  const { state, said } = await checkout.fetch()
  const after = filesIn(checkout.folder)
  const isOwn = (name) =>
    name in after ? world.madeInBox.get(after[name]) === checkout || world.unlisted.has(after[name]) : world.deleted.has(name)
  const isAsked = (name) => state === 'saved' && world.lastSynced === checkout && isOwn(name)
  expect(
    differing(before, after).filter((name) => !isAsked(name)),
    'files that a fetch must leave',
  ).toEqual([])
  checkBackups(world, checkout, before, said)
}

/** Starts a second run, which must wait, and gives up once it does. */
const overlap = async (checkout, action) => {
  const giveUp = new AbortController()
  const onSaid = (text) => text.includes('waiting for the running --sync-back') && giveUp.abort(new Error('it waited'))
  await expect(checkout[action](':', { install, onSaid, signal: giveUp.signal })).rejects.toThrow('it waited')
}

const runCommand = async (world, checkout, { action, meanwhile, atHome, inBox }) => {
  const { folder } = checkout
  const before = { home: filesIn(folder), box: filesIn(world.there) }
  const seen = { replaced: [], edited: [], home: before.home, box: before.box }
  const failures = []
  const command = async () => {
    seen.replaced = checkSync(world, checkout, before)
    const synced = filesIn(world.there)
    if (action === 'run') world.change(world.there, { path: `output-of-${basename(folder)}` })
    for (const one of inBox) world.change(world.there, one)
    seen.box = filesIn(world.there)
    for (const name of differing(synced, seen.box)) {
      if (name in seen.box) world.madeInBox.set(seen.box[name], checkout)
      else world.deleted.add(name)
      if (!checkout.ignores(name) && (name in seen.box || name in before.home)) seen.edited.push(name)
    }
    if (meanwhile === 'edit') world.change(folder, atHome)
    seen.home = filesIn(folder)
    const mustWait = meanwhile === 'back' || (meanwhile === 'run' && seen.edited.some((name) => name in before.home))
    if (action === 'back' && mustWait && world.cut === null) await overlap(checkout, meanwhile)
    return meanwhile === 'interrupt' ? interrupted : {}
  }
  const download = action === 'download' ? { paths: ['.'], to: folder, missing: 'fail' } : null
  const during = () => command().catch((error) => void failures.push(error))
  const running = checkout.run(':', { install, download, during, sync: { back: action === 'back' } })
  const ran = await running.catch((error) => (world.cut === null ? Promise.reject(error) : { said: '' }))
  if (failures.length > 0) throw failures[0]

  const conflicts = seen.edited.filter((name) => ![before.home[name], seen.box[name]].includes(seen.home[name]))
  const returns = action === 'back' && meanwhile !== 'interrupt' && conflicts.length === 0
  const hasReturned = ran.syncedBack?.state === 'saved'
  expect(hasReturned, ran.said).toBe(returns && (world.cut === null || hasReturned))
  const wanted = { ...seen.home, ...Object.fromEntries((hasReturned ? seen.edited : []).map((name) => [name, seen.box[name]])) }
  const after = filesIn(folder)
  const wasDownloaded = (name) => download && name in after && after[name] === seen.box[name] && after[name] !== before.home[name]
  expect(
    differing(wanted, after).filter((name) => !wasDownloaded(name)),
    'wrong files at home',
  ).toEqual([])
  expect(
    seen.replaced.filter((name) => !/made in the box: (.*)\. Get/.exec(ran.said)?.[1].split(', ').includes(name)),
    'unnamed edits',
  ).toEqual([])
  checkBackups(world, checkout, seen.home, ran.said)
}

it.each(syncSeeds)(
  'a run changes at home only what it was asked to, and loses no edit (seed %i)',
  { timeout: 120_000 * patience },
  async (seed) => {
    const world = openWorld(seed)
    for (const [at, next] of fc.sample(step, { seed, numRuns: 30, unbiased: true }).entries()) {
      if (next.switches) world.checkouts.reverse()
      const [checkout] = world.checkouts
      const { folder } = checkout
      if (next.first === 'commit') sh(folder, 'git add .; git commit -qm more --allow-empty')
      if (next.first === 'edit' || next.first === 'commit') world.change(folder, next.atHome)
      if (next.first === 'lockfile') world.change(folder, { path: 'lock' })
      if (next.first === 'ignore') sh(folder, `if grep log .gitignore; then echo deps > .gitignore; else echo '*.log' >> .gitignore; fi`)
      world.cut = next.cut
      const playing = next.action === 'fetch' ? fetchAll(world, checkout) : runCommand(world, checkout, next)
      await expect(playing, `step ${at}: ${JSON.stringify(next)}`).resolves.toBeUndefined()
      // The box now has the most files of the other checkout.
      if (next.switches) await fetchAll(world, checkout)
    }
  },
)

const tracked = ['a', 'b', 'result', 'open']
const besideStep = fc.record({
  first: fc.constantFrom('nothing', 'nothing', 'edit', 'write', 'write'),
  action: fc.constantFrom('run', 'run', 'back'),
  meanwhile: fc.constantFrom('nothing', 'edit', 'edit', 'write'),
  paths: fc.tuple(fc.constantFrom(...tracked), fc.constantFrom(...tracked)),
})

it.each(syncSeeds.flatMap((seed) => ['server', 'job'].map((role) => [role, seed])))(
  "beside a detached %s, a run sees the checkout's files or is warned, and none of that command's bytes are lost (seed %i)",
  { timeout: 120_000 * patience },
  async (role, seed) => {
    const world = openWorld(seed)
    const { there, checkouts } = world
    const [checkout] = checkouts
    const { folder } = checkout
    sh(folder, `echo same | tee ${tracked.join(' ')}; git add .`)
    const script = `exec 7>> open; touch ../up; while [ -d ${there} ]; do sleep 0.1; done`
    await checkout.detach(script, { purpose: { role, downloads: ['result'] } })
    await until(() => fs.existsSync(join(there, '../up')), 'the file is open')
    /** What the detached command wrote, and those of its contents that no sync may replace. */
    const written = new Set()
    const mustStay = new Set()
    const isClaimed = (name) => name === 'open' || name === 'result'
    const write = (name, when) => {
      sh(there, `echo written-${written.size} > ${name}`)
      const content = filesIn(there)[name]
      written.add(content)
      if (isClaimed(name) || (role === 'job' && when === 'between')) mustStay.add(content)
    }
    for (const [at, { first, action, meanwhile, paths }] of fc.sample(besideStep, { seed, numRuns: 12, unbiased: true }).entries()) {
      if (first === 'write') write(paths[0], 'between')
      if (first === 'edit' && !isClaimed(paths[0]) && !mustStay.has(filesIn(there)[paths[0]])) world.change(folder, { path: paths[0] })
      const [home, before] = [filesIn(folder), filesIn(there)]
      let seen
      const during = () => {
        seen = filesIn(there)
        // The command leaves alone what is the detached command's.
        if (isClaimed(paths[1]) && meanwhile === 'edit') return
        if (mustStay.has(seen[paths[1]]) || meanwhile === 'nothing') return
        if (meanwhile === 'edit') world.change(there, { path: paths[1] })
        else if (action === 'run') write(paths[1], 'during')
      }
      const { said } = await checkout[action](':', { during })
      const named = (pattern) => pattern.exec(said)?.[1].split(', ') ?? []
      const left = tracked.filter((name) => mustStay.has(before[name]))
      const context = `step ${at}: ${said}`
      expect([new Set(differing(home, seen)), new Set(named(/did not replace (.*?), which/))], context).toEqual([
        new Set(left),
        new Set(left),
      ])
      for (const name of differing(before, seen).filter((one) => written.has(before[one])))
        expect([world.has('there/.leasehold-tree', before[name].trim()), named(/made in the box: (.*)\. Get/)], context).toEqual([
          true,
          expect.arrayContaining([name]),
        ])
    }
  },
)

const jobStep = fc.record({
  caller: fc.constantFrom('run', 'library'),
  /** What the job does to its next file, and when. */
  change: fc.constantFrom('write', 'write', 'write', 'delete'),
  when: fc.constantFrom('before', 'during', 'during', 'never'),
})
const jobRound = fc.record({
  steps: fc.array(jobStep, { minLength: 2, maxLength: 3 }),
  starter: fc.constantFrom('run', 'library'),
  collector: fc.constantFrom('fetch', 'library'),
  syncsAfterEnd: fc.constantFrom(false, false, true),
})

it.each(syncSeeds)(
  "a job's first collection succeeds only if it is complete, and no sync hides an earlier command's edit (seed %i)",
  { timeout: 120_000 * patience },
  async (seed) => {
    const { there, checkouts } = openWorld(seed)
    const [checkout] = checkouts
    const { folder } = checkout
    const box = checkout.library()
    const use = async (caller, script) => {
      if (caller === 'run') return expect(await checkout.run(script)).toMatchObject({ status: 0 })
      await box.sync()
      return expect(await box.exec(script)).toMatchObject({ exitCode: 0 })
    }
    for (const [round, plan] of fc.sample(jobRound, { seed, numRuns: 4, unbiased: true }).entries()) {
      const context = `round ${round}: ${JSON.stringify(plan)}`
      const names = plan.steps.map((_, at) => `part-${round}-${at}`)
      sh(folder, `echo same | tee ${names.join(' ')} linted; git add .`)
      // The job runs each order that it finds, until one ends it.
      const job = `while [ -d ${there} ]; do if [ -e ../order ]; then . ../order; rm ../order; fi; sleep 0.02; done`
      const order = (script) => `echo '${script}' > ../next; mv ../next ../order; while [ -e ../order ]; do sleep 0.02; done`
      await box.sync()
      await (plan.starter === 'run' ? checkout.detach(job) : box.startDetached(job))
      const results = {}
      for (const [at, { caller, change, when }] of plan.steps.entries()) {
        const work = order(change === 'write' ? `echo result > ${names[at]}` : `rm ${names[at]}`)
        if (when !== 'never') results[names[at]] = change === 'write' ? 'result\n' : undefined
        if (when === 'before') sh(there, work)
        await use(caller, when === 'during' ? work : ':')
        if (when !== 'never') continue
        await use(caller, 'echo fixed > linted')
        await use(caller, 'grep -x same linted')
      }
      sh(there, order('rm ../order; exit'))
      await until(async () => (await box.logs()).state === 'ended', 'the job ends')
      if (plan.syncsAfterEnd) await use(plan.starter, ':')
      const collect = async () => {
        if (plan.collector === 'fetch') return (await checkout.fetch()).why ?? null
        // A library caller that missed another sync gets a conflict instead.
        return checkout
          .library()
          .syncBack()
          .then(
            () => null,
            ({ message }) => message,
          )
      }
      const failure = await collect()
      const home = filesIn(folder)
      const missing = Object.keys(results).filter((name) => home[name] !== results[name])
      const wasLinted = plan.steps.some(({ when }) => when === 'never')
      expect(failure?.match(/(?<=a sync replaced .*)part-\d+-\d+/g)?.toSorted() ?? [], `${context}: ${failure}`).toEqual(missing)
      expect(failure !== null, context).toBe(missing.length > 0 || wasLinted)
      expect(await collect(), context).toBeNull()
    }
  },
)
