/**
 * Random runs, fetches, runs by id and library calls of one checkout, between edits, switches of branch and clients that leave.
 * Jobs run beside them, downloads fail, results exceed the size limit, and ignore rules change.
 * Every edit appends a line that names its branch, so the files alone show what was lost or went astray.
 */
import * as fs from 'node:fs'
import { join } from 'node:path'
import fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { beginStep } from '../support/step.ts'
import { patience, until } from '../support/until.ts'
import { filesIn, sh } from './boxes/checkout.ts'
import { startJob } from './boxes/job.ts'
import { localBox } from './boxes/local.ts'
import { interrupted, runnerAt, standInLease, syncSeeds } from './boxes/runner.ts'

const step = fc.record({
  first: fc.constantFrom('nothing', 'nothing', 'edit', 'edit', 'edit', 'switch', 'revert lockfile', 'end orphan'),
  action: fc.constantFrom('run', 'run', 'back', 'back', 'id', 'fetch', 'library', 'library', 'library', 'leave', 'leave back'),
  path: fc.constantFrom('a', 'a', 'a', 'b', 'new', 'lock'),
  /** Whether the library's command writes at once or just before its return, and whether a run installs. */
  isEarly: fc.boolean(),
  /** What happens before the step: a job starts or ends, or a run leaves a result in the box. */
  event: fc.constantFrom('nothing', 'nothing', 'nothing', 'detached', 'download', 'failed download', 'unfinished'),
  isLarge: fc.boolean(),
  changesIgnoreRules: fc.constantFrom(false, false, true),
})

const limitBytes = 20_000
const install = { run: 'mkdir -p deps; cp lock deps', files: ['lock'] }
const linesIn = (folder) => Object.values(filesIn(folder)).flatMap((text) => text.match(/^(main|other)-\d+$/gm) ?? [])

const openWorld = () => {
  const { folder: root, remove } = scratchFolder()
  onTestFinished(remove)
  const [folder, there] = [join(root, 'home'), join(root, 'there')]
  sh(root, `git init -qb main home; cd home; echo deps > .gitignore; echo same | tee a b lock results report; git add .; git commit -qm 1`)
  sh(folder, 'git checkout -qb other; echo other > b; git commit -qam 2; git checkout -q main')
  const runner = runnerAt(folder, standInLease(), localBox(there, { PATH: process.env.PATH, HOME: root }))
  let count = 0
  const world = {
    ...runner,
    root,
    folder,
    there,
    branch: 'main',
    /** Every line that has been at home. */
    arrived: new Set(),
    /** The command that has lost its client, and the lines that an ended one wrote for a `--sync-back`. */
    orphan: null,
    unfinished: [],
    session: null,
    job: null,
    /** The results that a run was asked to bring home, and that have no copy here yet. */
    owed: [],
    /** A formatter: `read` takes a file's content, and `write` puts it back with a new line. It also installs a changed lockfile. */
    newEdit(path) {
      count += 1
      const line = `${world.branch}-${count}`
      const draft = join(root, line)
      const installs = path === 'lock' ? '; mkdir -p deps; cp lock deps' : ''
      return { line, read: `{ cat ${path} || :; echo ${line}; } > ${draft} 2> /dev/null`, write: `cat ${draft} > ${path}${installs}` }
    },
  }
  return world
}

/** @param script ends the command; by default it writes its edit first */
const endOrphan = async (world, script = `touch ${world.root}/go`) => {
  const { orphan, root } = world
  if (!orphan) return
  const pid = fs.readFileSync(join(root, 'pid'), 'utf8').trim()
  sh(root, script)
  await until(() => !fs.existsSync(`/proc/${pid}/fd/1`), 'the command ends')
  fs.rmSync(join(root, 'go'), { force: true })
  if (orphan.returns && linesIn(world.there).includes(orphan.line)) world.unfinished.push(orphan.line)
  world.orphan = null
}

const followAdvice = async (world, said) => {
  const [, script] = /sh -c '(kill [^']+)'/.exec(said) ?? []
  if (script) await endOrphan(world, script)
}

const checkSettled = (world) => {
  const isSafe = (line) => world.arrived.has(line) || sh(world.root, `grep -rx ${line} home.data || :`) !== ''
  expect(
    world.unfinished.splice(0).filter((line) => !isSafe(line)),
    'results without a copy',
  ).toEqual([])
}

const endJob = async (world) => {
  const { job } = world
  if (!job) return
  world.job = null
  const { rows, wasWarned } = await job.finish()
  // After a fetch, the first row is an ordinary file of the checkout, which a switch may replace.
  if (!job.wasFetched) expect(rows, "the job's rows").toBe(job.rows)
  expect(wasWarned, 'a warning of another branch').toBe(job.sawOtherBranch)
}

/** Checks why a sync failed, and follows its advice. */
const recover = async (world, { message }) => {
  if (/because the job sh|and then fetch its files/.test(message)) {
    await endJob(world)
    const { edits } = await world.fetch()
    for (const line of linesIn(world.folder)) world.arrived.add(line)
    return edits === undefined ? world.run(':', { sync: { limitBytes }, replacesEdits: true }) : undefined
  }
  if (world.job && message.includes('cannot replace')) return endJob(world)
  expect(message).toMatch(world.orphan ? /its client has gone/ : /earlier edits could not be synced back.*(conflict|above the limit)/)
  return followAdvice(world, message)
}

const noteSync = ({ job, branch }) => {
  if (job && job.branch !== branch) job.sawOtherBranch = true
}

const ignoresResults = ({ folder }) => sh(folder, 'cat .gitignore').includes('out-')

const leaveResult = async (world, { event, isLarge }) => {
  const line = `result-${world.newEdit('').line}`
  const write = `{ echo ${line}; seq ${isLarge ? limitBytes : 0}; }`
  if (event === 'unfinished') await world.back(`${write} > out-${line}`, { sync: { limitBytes }, during: () => interrupted })
  else await world.run(`${write} >> report`, { sync: { limitBytes }, download: { paths: ['report'], to: '/dev/null/folder' } })
  noteSync(world)
  if (event !== 'unfinished' || !ignoresResults(world)) world.owed.push({ line, event, isLarge, branch: world.branch })
}

const playEvent = async (world, next) => {
  const { event } = next
  if (event === 'nothing') return
  if (event === 'unfinished' || event === 'failed download') await leaveResult(world, next)
  else if (world.job) await endJob(world)
  else world.job = { ...(await startJob(world, world, event)), branch: world.branch, sawOtherBranch: false }
}

/** A result without a copy here must be in the box, with an entry that protects it. Only ignoring it on its own branch drops it. */
const checkOwed = (world, { action }) => {
  const isIn = (folders, { line }) => sh(world.root, `grep -rlaw ${line} ${folders} || :`) !== ''
  const isFetch = ['fetch', 'id', 'library'].includes(action)
  const isDropped = ({ event, branch, isLarge }) =>
    event === 'unfinished' && branch === world.branch && (isLarge || isFetch) && ignoresResults(world)
  world.owed = world.owed.filter((result) => !isIn('home home.data/replaced', result) && !isDropped(result))
  const hasEntry = ({ event }) => world.unsaved().some(({ kind }) => kind === (event === 'unfinished' ? 'edits' : 'download'))
  const lost = world.owed.filter((result) => !hasEntry(result) || !isIn('there', result))
  expect(lost, 'results without a copy or an entry').toEqual([])
  // Large results that have returned would exceed the limit of every later sync.
  sh(world.folder, 'rm -f out-*; git checkout -q report')
}

const runCommand = async (world, { action, path, isEarly }) => {
  const { line, read, write } = world.newEdit(path)
  const { root } = world
  const returns = ['back', 'id', 'leave back'].includes(action)
  const options = {
    sync: { back: returns, limitBytes },
    origin: action === 'id' ? 'attached' : 'reused',
    install: isEarly ? undefined : install,
  }
  const noteInstall = `{ cat lock; echo =; cat deps/lock || :; } > ${root}/installed 2> /dev/null`
  const waiting = `echo $$ > ${root}/pid; echo; while [ -d ${root} ] && [ ! -e ${root}/go ]; do sleep 0.05; done`
  const running = action.startsWith('leave')
    ? world.leave(`${noteInstall}; ${read}; ${waiting}; ${write}`, options)
    : world.run(`${noteInstall}; ${read}; ${write}`, { ...options, during: () => (returns ? endOrphan(world) : undefined) })
  const ran = await running.catch((error) => error)
  if (ran instanceof Error) return recover(world, ran)
  noteSync(world)
  const isWithheld = world.job && returns && /did not replace (.*?), which/.exec(ran.said)?.[1].split(', ').includes(path)
  const isJobsNewFile = world.job && ran.said.includes(`${path} (left for a running command)`)
  const [locked, installed] = fs.readFileSync(join(root, 'installed'), 'utf8').split('=\n')
  if (options.install) expect(installed, 'the installed version').toBe(locked)
  if (action.startsWith('leave')) world.orphan = { line, returns }
  else if (isWithheld || isJobsNewFile) world.unfinished.push(line)
  else if (returns) expect(linesIn(world.folder), ran.said).toContain(line)
  else await followAdvice(world, ran.said)
  for (const one of linesIn(world.folder)) world.arrived.add(one)
  return checkSettled(world)
}

/** One step syncs and starts a command, and a later one returns its edit. */
const useLibrary = async (world, { path, isEarly }) => {
  const box = world.session?.box ?? world.library()
  const sync = async () => {
    await box.sync({ install: false }).catch(async (error) => {
      await recover(world, error)
      await box.sync({ install: false })
    })
    noteSync(world)
    await followAdvice(world, box.lines.splice(0).join('\n'))
  }
  if (!world.session) {
    await sync()
    const edit = world.newEdit(path === 'lock' ? 'b' : path)
    sh(world.there, isEarly ? `${edit.read}; ${edit.write}` : edit.read)
    world.session = { box, line: edit.line, edited: path === 'lock' ? 'b' : path, finish: isEarly ? ':' : edit.write }
    return
  }
  const { line, finish, edited } = world.session
  world.session = null
  sh(world.there, finish)
  // Another command in the box may have overwritten the line.
  const isSomewhere = sh(world.root, `grep -rla ${line} there || :`) !== ''
  const { conflicts, notReturned } = await box.syncBack()
  if (conflicts.length > 0) await sync()
  else if (world.job && notReturned.some((file) => file.path === edited && file.savedTo !== null)) return
  else if (isSomewhere) expect([...world.arrived, ...linesIn(world.folder)], 'an edit without a conflict').toContain(line)
}

const changeHome = async (world, { first, path, changesIgnoreRules }) => {
  if (changesIgnoreRules) sh(world.folder, ignoresResults(world) ? 'echo deps > .gitignore' : `echo 'out-*' >> .gitignore`)
  const { read, write } = world.newEdit(path === 'lock' ? 'a' : path)
  if (first === 'edit') sh(world.folder, `${read}; ${write}`)
  if (first === 'revert lockfile') sh(world.folder, 'git checkout -q lock')
  if (first === 'end orphan') await endOrphan(world)
  if (first !== 'switch') return
  world.branch = world.branch === 'main' ? 'other' : 'main'
  sh(world.folder, `git add .; git commit -qm more --allow-empty; git checkout -q ${world.branch}`)
}

const play = async (world, next) => {
  if (next.action.startsWith('leave')) await endOrphan(world)
  await playEvent(world, next).catch((error) => (error.code === 'sync_failed' ? recover(world, error) : Promise.reject(error)))
  await changeHome(world, next)
  const before = linesIn(world.folder)
  if (next.action === 'fetch') await world.fetch()
  else if (next.action === 'library') await useLibrary(world, next)
  else await runCommand(world, next)
  const { job } = world
  if (job && !job.wasFetched && sh(world.folder, 'cat results') === job.firstRow) {
    expect(['fetch', 'library'], "what returned a running job's file").toContain(next.action)
    job.wasFetched = true
  }
  checkOwed(world, next)
  const after = linesIn(world.folder)
  for (const line of after) world.arrived.add(line)
  expect(
    before.filter((line) => !after.includes(line)),
    'lines that were lost at home',
  ).toEqual([])
  expect(
    after.filter((line) => !line.startsWith(world.branch)),
    'lines of another branch',
  ).toEqual([])
}

it.each(syncSeeds)(
  'no return loses a line at home, no sync loses a result, and the install follows its lockfile (seed %i)',
  { timeout: 200_000 * patience },
  async (seed) => {
    const world = openWorld()
    for (const [at, next] of fc.sample(step, { seed, numRuns: 40, unbiased: true }).entries()) {
      const name = `step ${at}: ${JSON.stringify(next)}`
      beginStep(name)
      await expect(play(world, next), name).resolves.toBeUndefined()
    }
    await endOrphan(world)
    await endJob(world)
  },
)
