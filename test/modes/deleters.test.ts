/** Every caller that can open a removal of a lease's box, against every reason for a box to stay. ARCHITECTURE.md lists the callers. */
import { writeFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { attachBox } from '../../src/library/index.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { detachedRecord } from '../../src/store/detached.ts'
import { unsavedRecord } from '../../src/store/unsaved.ts'
import { sh } from '../cli/boxes/checkout.ts'
import { tier } from '../support/tiers.ts'
import { keepPunctual } from '../support/watcher.ts'
import { modes, openComputer, slow } from './world.ts'

const day = 24 * 60

const attach = ({ environment, root }, id) => {
  const folder = process.cwd()
  process.chdir(`${root}/a`)
  const attaching = attachBox(id, { environment, provider: 'process' })
  process.chdir(folder)
  return attaching
}

/** Each leaves a box of the work tree, on a branch of its own. */
const reasons = {
  plain: ({ ok }, flags) => ok(`warmup ${flags}`),
  kept: ({ ok }, flags) => ok(`warmup ${flags} --keep`),
  held: ({ ok }, flags) => ok(`warmup ${flags}`).then(() => ok('hold add held --reason evidence')),
  retained: ({ ok }, flags) => ok(`warmup ${flags}`).then(() => ok('stop retained --retain')),
  unsaved: ({ cli }, flags) => cli(`run ${flags} --download missing -- true`),
  undownloaded: ({ cli }, flags) => cli(`run ${flags} --download pipe --download-to ../to -- mkfifo pipe`),
  unread: ({ ok }, flags) => ok(`run ${flags} --detach -- true`),
  read: ({ ok }, flags) => ok(`run ${flags} --detach -- true`).then(() => ok('logs read --follow')),
  async attached(computer, flags) {
    computer.client = await computer.begin(flags)
  },
  open: planted((computer, id) => lock(computer, id, 'session')),
}
const all = Object.keys(reasons)

function planted(plant) {
  return async (computer, flags) => {
    const { id } = await computer.json(`warmup ${flags}`)
    await plant(computer, id, computer.claims.privateFiles(id).folder)
  }
}
const lock = async ({ claims }, id, kind) => onTestFinished(await claims.locked(id, (file) => file.lockRun(kind)))
const download = (absent) => planted((_, _id, folder) => unsavedRecord(folder).add({ kind: 'download', paths: ['out'], absent }))
const detached = (state) => planted((_, _id, folder) => detachedRecord(folder).write({ id: 'one', state }))

/** A simulated cloud machine runs no commands, so it gets the records that they would leave. */
const onCloud = {
  ...reasons,
  unsaved: download(['out']),
  undownloaded: download([]),
  unread: detached('unread'),
  read: detached('read'),
  attached: planted(async (computer, id) => {
    await lock(computer, id, 'run')
    const cloud = openCloud(`${computer.root}/simulated.db`)
    cloud.addTags((await computer.json(`status ${id}`)).cloudID, { state: 'running' })
    cloud.close()
  }),
}

const twice =
  (line, ...more) =>
  async ({ cli }) => {
    await cli(line, 'a', ...more)
    await cli(line, 'a', ...more)
  }
const eachBox = (work) => async (computer, ids) => {
  for (const id of ids) await work(computer, id)
}
const fromLibrary = (end) =>
  eachBox((computer, id) =>
    attach(computer, id).then(
      (box) => box[end](),
      (error) => expect(error.code).toBe('lease_ended'),
    ),
  )
const stopByName = (variables) => async (computer) => {
  for (const { reuse, state } of await computer.json('list'))
    if (state === 'active') await twice(`stop --reuse ${reuse}`, variables)(computer)
}
const onEachBranch = (work) => async (computer) => {
  for (const branch of all) {
    writeFileSync(`${computer.root}/a/.git/HEAD`, `ref: refs/heads/${branch}\n`)
    await work(computer)
  }
}
const askForBox = async ({ ok, json, root }) => {
  keepPunctual(root)
  await ok(`stop ${(await json('warmup --slug asks')).id}`)
}
const answering = (answer) => twice('cleanup', {}, async () => answer)

/** By now, its guard has stopped the box of the attached command. */
const afterClient = (act) => async (computer) => {
  await computer.client?.wait()
  await act(computer)
}

const without = (slugs, left) => slugs.filter((slug) => slug !== left)
const blocked = ['held', 'retained']
const inUse = ['attached', 'open']
const lasting = ['kept', ...blocked, ...inUse]
const afterWeek = without(lasting, 'attached')
const unsaved = ['unsaved', 'undownloaded']
const detachedOutput = ['unread', 'read']
const withResults = [...lasting, ...unsaved, ...detachedOutput]

/**
 * Each step has the minutes that pass, what the caller then does, the boxes that stay,
 * and the cloud machines that stay if those differ. An idle box expires after 30 minutes, and one with a detached command after 90.
 */
const callers = {
  '`stop ID`': { steps: [[0, eachBox((computer, id) => twice(`stop ${id}`)(computer)), ['held']]] },
  '`stop --mine`': { steps: [[0, twice('stop --mine --yes'), blocked]] },
  '`stop --reuse`, for the box that has the name': {
    steps: [
      [0, stopByName({}), [...blocked, ...inUse, 'undownloaded']],
      [0, stopByName({ CI: 'true' }), [...blocked, ...inUse]],
    ],
  },
  '`stop .`': {
    steps: [
      [0, twice('stop .'), all],
      // A simulated machine cannot be entered, so its job's files cannot be copied.
      [0, onEachBranch(twice('stop .')), [...lasting, 'undownloaded', 'unread'], [...lasting, 'undownloaded', ...detachedOutput]],
    ],
  },
  '`logs --stop`': { needsShell: true, steps: [[0, eachBox(({ cli }, id) => cli(`logs ${id} --follow --stop`)), all]] },
  '`release()`': { needsShell: true, steps: [[0, fromLibrary('release'), blocked]] },
  'The end of `run`, disposal and rollback': {
    needsShell: true,
    steps: [
      [0, fromLibrary(Symbol.asyncDispose), all],
      [0, eachBox(({ cli }, id) => cli(`run --id ${id} -- true`)), all],
      [0, ({ ok }) => ok('run -- true'), all],
    ],
  },
  'A heartbeat after the TTL': {
    mode: 'direct',
    steps: [[100, eachBox(({ cli }, id) => cli(`heartbeat ${id}`)), all, without(all, 'attached')]],
  },
  '`cleanup`': {
    mode: 'direct',
    steps: [
      [40, answering('n'), all, withResults],
      [60, answering('n'), all, withResults],
      [0, twice('cleanup'), all, withResults],
      [0, answering('y'), [...lasting, ...unsaved], lasting],
      [7 * day, afterClient(twice('cleanup --yes')), afterWeek, lasting],
    ],
  },
  'Automatic cleanup': {
    mode: 'direct',
    steps: [
      [160, askForBox, all, withResults],
      [7 * day - 150, afterClient(askForBox), all, lasting],
      [50, askForBox, [...lasting, ...detachedOutput], lasting],
      [day, askForBox, afterWeek, lasting],
    ],
  },
  '`cleanup --overdue`': {
    mode: 'direct',
    steps: [
      [160, twice('cleanup --overdue', {}, () => expect.unreachable('it asked')), all, withResults],
      [day - 10, afterClient(twice('cleanup --overdue')), all, withResults],
      [20, twice('cleanup --overdue'), all, lasting],
      [6 * day - 160, twice('cleanup --overdue'), all, lasting],
      [50, twice('cleanup --overdue', { LEASEHOLD_AUTO_CLEANUP: 'off' }), all, lasting],
      [0, twice('cleanup --overdue'), [...lasting, ...detachedOutput], lasting],
      [day, twice('cleanup --overdue'), afterWeek, lasting],
    ],
  },
  "A coordinator's expiry": { mode: 'coordinator', steps: [[100, () => {}, blocked]] },
}

const rows = Object.entries(callers).flatMap(([name, { mode, needsShell }]) =>
  (mode ? [mode] : modes).flatMap((one) => (needsShell ? ['process'] : ['process', 'simulated']).map((provider) => [one, provider, name])),
)

/** A coordinator treats both kinds of box alike, so its cloud machines are left to the release tier. */
const tierOfRow = ([mode, provider]) => (mode === 'coordinator' && provider === 'simulated' ? 'release' : 'merge')

it.each(rows.filter((row) => tierOfRow(row) === tier))(
  'in mode %s on %s, %s leaves the boxes that it must, and deletes the others',
  slow,
  async (mode, provider, name) => {
    const computer = await openComputer(mode, { provider })
    const { root, json, settle, pass } = computer
    const isCloud = provider === 'simulated'
    sh(`${root}/a`, 'git init -q')
    // Without a commit, this is all that a checkout does.
    const checkOut = (branch) => writeFileSync(`${root}/a/.git/HEAD`, `ref: refs/heads/${branch}\n`)
    for (const [slug, leave] of Object.entries(isCloud ? onCloud : reasons)) {
      checkOut(slug)
      await leave(computer, `--reuse . --slug ${slug}`)
    }
    checkOut('other')
    const ids = (await json('list')).map(({ id }) => id)
    expect(ids).toHaveLength(all.length)
    for (const [at, [minutes, act, stay, cloudStay = stay]] of callers[name].steps.entries()) {
      if (minutes > 0) await pass(minutes)
      await act(computer, ids)
      await settle()
      const left = (await json('list')).filter(({ cleanup }) => cleanup.state !== 'gone').map(({ slug }) => slug)
      expect(new Set(left), `step ${at + 1}`).toEqual(new Set(isCloud ? cloudStay : stay))
    }
  },
)
