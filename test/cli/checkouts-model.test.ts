/** Random runs of two checkouts in one box, between edits, commits, installs and new ignore rules. Some overlap, and some are cut off. */
import * as fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { Transform } from 'node:stream'
import fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { openWorkTree } from '../modes/work-tree-world.ts'
import { scratchFolder } from '../support/git.ts'
import { withDocker } from '../support/services/docker-suite.ts'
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

it.each(syncSeeds)(
  "beside a server, a run sees the checkout's files or is warned, and none of that command's bytes are lost (seed %i)",
  { timeout: 120_000 * patience },
  async (seed) => {
    const world = openWorld(seed)
    const { there, checkouts } = world
    const [checkout] = checkouts
    const { folder } = checkout
    sh(folder, `echo same | tee ${tracked.join(' ')}; git add .`)
    const script = `exec 7>> open; touch ../up; while [ -d ${there} ]; do sleep 0.1; done`
    await checkout.detach(script, { purpose: { role: 'server', downloads: ['result'] } })
    await until(() => fs.existsSync(join(there, '../up')), 'the file is open')
    /** What the detached command wrote, and those of its contents that no sync may replace. */
    const written = new Set()
    const mustStay = new Set()
    const isClaimed = (name) => name === 'open' || name === 'result'
    const write = (name) => {
      sh(there, `echo written-${written.size} > ${name}`)
      const content = filesIn(there)[name]
      written.add(content)
      if (isClaimed(name)) mustStay.add(content)
    }
    for (const [at, { first, action, meanwhile, paths }] of fc.sample(besideStep, { seed, numRuns: 12, unbiased: true }).entries()) {
      if (first === 'write') write(paths[0])
      if (first === 'edit' && !isClaimed(paths[0]) && !mustStay.has(filesIn(there)[paths[0]])) world.change(folder, { path: paths[0] })
      const [home, before] = [filesIn(folder), filesIn(there)]
      let seen
      const during = () => {
        seen = filesIn(there)
        // The command leaves alone what is the detached command's.
        if (isClaimed(paths[1]) && meanwhile === 'edit') return
        if (mustStay.has(seen[paths[1]]) || meanwhile === 'nothing') return
        if (meanwhile === 'edit') world.change(there, { path: paths[1] })
        else if (action === 'run') write(paths[1])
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
  /** `row`: the job appends to a file. `late row`: it does so during a command. `format`: a command edits a file and returns nothing. */
  event: fc.constantFrom('row', 'row', 'late row', 'delete', 'format', 'end', 'kill', 'next job', 'next job', 'fetch', 'edit'),
  path: fc.constantFrom('a', 'b', 'declared', 'open'),
  /** Whether the user follows the advice of a stop at once. */
  fetches: fc.boolean(),
})

it.each(syncSeeds)(
  "nothing that a job wrote before its collection is lost, and no run sees a file that differs from the checkout's unless it is skipped (seed %i)",
  { timeout: 120_000 * patience },
  async (seed) => {
    const { there, checkouts } = openWorld(seed)
    const [checkout] = checkouts
    const { folder } = checkout
    const spares = Array.from({ length: 40 }, (_, at) => `spare-${at}`)
    sh(folder, `echo same | tee a b declared open linted mine ${spares.join(' ')}; git add .`)
    // The job runs each order that it finds, until one ends it.
    const script = `exec 7>> open; while [ -d ${there} ]; do if [ -e ../order ]; then . ../order; rm ../order; fi; sleep 0.02; done`
    const order = (text) => `echo '${text}' > ../next; mv ../next ../order; while [ -e ../order ]; do sleep 0.02; done`
    const [rows, deleted] = [[], []]
    let job = { isRunning: false, skipped: [] }
    const fetch = async (caller) => {
      if (caller === 'run') expect(await checkout.fetch()).toMatchObject({ state: 'saved' })
      else expect(await checkout.library().syncBack()).toMatchObject({ conflicts: [] })
    }
    /** @returns false after a stop, which must have changed nothing */
    const synced = async (syncing) => {
      const before = filesIn(there)
      const stop = await syncing().then(
        () => null,
        (error) => error,
      )
      if (stop) expect([stop.message, filesIn(there)]).toEqual([expect.stringContaining('because the job sh'), before])
      return stop === null
    }
    const run = (caller, command) =>
      synced(async () => {
        const box = checkout.library()
        const copyFirst = `rm -rf ../seen; cp -R . ../seen; ${command}`
        await (caller === 'run' ? checkout.run(copyFirst) : box.sync().then(() => box.exec(copyFirst)))
        const wrong = differing(filesIn(folder), filesIn(join(there, '../seen')))
        expect(wrong.filter((name) => !(job.isRunning && job.skipped.includes(name)))).toEqual([])
      })
    const end = async (how) => {
      const box = checkout.library()
      if (job.isRunning && how === 'kill') await box.killDetached()
      else if (job.isRunning) sh(there, order('rm ../order; exit'))
      await until(async () => (await box.logs())?.state !== 'running', 'the job ends')
      job.isRunning = false
    }
    const start = async (caller) => {
      const box = checkout.library()
      const purpose = { role: 'job', downloads: ['declared'] }
      await (caller === 'run' ? checkout.detach(script, { purpose }) : box.sync().then(() => box.startDetached(script)))
      sh(there, order(':'))
      job = { isRunning: true, skipped: caller === 'run' ? ['open', 'declared'] : ['open'] }
    }
    const play = async ({ caller, event, path: name, fetches }, at) => {
      if (event === 'fetch') await fetch(caller)
      if (event === 'end' || event === 'kill') await end(event)
      else if (event === 'next job' || !job.isRunning) {
        await end('end')
        if (!(await synced(() => start(caller)))) await fetch(caller).then(() => start(caller))
      }
      if (event === 'edit') sh(folder, `echo edit-${at} >> mine`)
      const append = order(`echo row-${at} ${name === 'open' ? '>&7' : `>> ${name}`}`)
      if (event === 'row' || event === 'late row') rows.push([name, `row-${at}`])
      if (event === 'row') sh(there, append)
      if (event === 'delete') deleted.push(spares[at])
      if (event === 'delete') sh(there, order(`rm ${spares[at]}`))
      const command = { 'late row': append, format: `echo format-${at} >> linted` }[event] ?? ':'
      if ((await run(caller, command)) || (!fetches && command === ':')) return
      await fetch(caller)
      expect(await run(caller, command), 'a run after the fetch').toBe(true)
    }
    await start('run')
    for (const [at, next] of fc.sample(jobStep, { seed, numRuns: 20, unbiased: true }).entries())
      await expect(play(next, at), `step ${at}: ${JSON.stringify(next)}`).resolves.toBeUndefined()
    await end('end')
    await fetch('run')
    const home = filesIn(folder)
    expect([rows.filter(([name, row]) => !home[name].split('\n').includes(row)), deleted.filter((name) => name in home)]).toEqual([[], []])
  },
)

const dayStep = fc.record({
  action: fc.constantFrom('job', 'job', 'job', 'job', 'run', 'fetch', 'copy', 'install', 'stop', 'stop', 'replace'),
  /** A job writes its line to this file and to its output. */
  path: fc.constantFrom('code', 'new', 'deep/new', 'ignored', 'build/deep/model', 'data/rows', 'demo.mp4', 'was-file/inner', 'was-folder'),
  isRead: fc.boolean(),
  reboots: fc.constantFrom(false, false, false, true),
})

withDocker("a work tree's box", () =>
  it.each(syncSeeds)(
    'loses no file or unread output of a job to a stop or a second job, except the edits that --replace overwrites (seed %i)',
    { timeout: 240_000 * patience },
    async (seed) => {
      const { cli, ok, home, json, docker, root, reboot } = await openWorkTree('direct')
      home(`printf 'ignored\\nbuild\\n' > .gitignore; mkdir was-folder; touch was-file was-folder/old lock
        printf 'exclude: [data, "*.mp4"]\\ninstall: {run: mkdir -p build && cp lock build, files: [lock]}\\n' >> .leasehold.yml`)
      const typeChanges = { 'was-file/inner': '[ -d was-file ] || rm was-file', 'was-folder': '[ -f was-folder ] || rm -r was-folder' }
      /** The lines that must be in the box, the checkout or `replaced`. A `row` is in a file, and `output` is unread. */
      let owed = []
      let box = null
      let lastOutput
      const read = async () => {
        await ok('logs .')
        owed = owed.filter((line) => line !== lastOutput)
      }
      const job = async ({ path: name, isRead }, at, flags = '') => {
        const script = `${typeChanges[name] ?? ':'}; mkdir -p ${dirname(name)}; echo row-${at} >> ${name}; echo output-${at}`
        let started = await cli(`run --detach${flags} -- ${script}`)
        if (started.err.includes('because the job sh')) started = await cli('run --sync-back').then(() => cli(`run --detach -- ${script}`))
        // A path that has changed its type stops every sync.
        if (started.status !== 0) started = await cli(`run --no-sync --detach${flags} -- ${script}`)
        expect(started.status, started.err).toBe(0)
        box = await json('status .')
        await until(() => docker('exec', box.cloudID, 'cat', `/.leasehold-guard/tmp/${box.id}/status`).catch(() => ''), 'the job ends')
        lastOutput = `output-${at}`
        owed.push(lastOutput, `row-${at}`)
        if (isRead) await read()
      }
      const stop = async () => {
        const { status, err } = await cli('stop .')
        if (status !== 0) {
          expect(err).toContain('running or unread')
          await read()
          await ok('stop .')
        }
        box = null
      }
      const play = async (next, at) => {
        if (next.action === 'job' || box === null) return job(next, at)
        if (next.action === 'stop') return next.reboots ? reboot().then(stop) : stop()
        if (next.action === 'fetch') return cli('run --sync-back')
        if (next.action === 'copy') return cli(`cp .:${next.path} ../copies/${at}/`)
        if (next.action === 'install') home(`echo ${at} > lock`)
        if (next.action === 'run' || next.action === 'install') return cli('run -- true')
        const edited = await docker('exec', box.cloudID, 'sh', '-c', 'cat code new deep/new was-file/inner was-folder 2> /dev/null || :')
        owed = owed.filter((line) => !edited.split('\n').includes(line))
        return job(next, at, ' --replace')
      }
      const findLost = async () => {
        const search = "grep -rhE '^(row|output)-[0-9]+$'"
        const inBox = box ? await docker('exec', box.cloudID, 'sh', '-c', `${search} . /.leasehold-guard/tmp || :`) : ''
        const found = `${inBox}\n${sh(root, `${search} a replaced copies || :`)}`.split('\n')
        return owed.filter((line) => !found.includes(line))
      }
      const steps = [...fc.sample(dayStep, { seed, numRuns: 24, unbiased: true }), { action: 'stop', path: 'code' }]
      for (const [at, next] of steps.entries()) {
        await play(next, at)
        expect(await findLost(), `step ${at}: ${JSON.stringify(next)}`).toEqual([])
      }
    },
  ),
)
