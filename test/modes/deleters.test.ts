/** Every caller that can open a removal of a lease's box, against every reason for a box to stay. ARCHITECTURE.md lists the callers. */
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { attachBox } from '../../src/library/index.ts'
import { sh } from '../cli/boxes/checkout.ts'
import { modes, openComputer, slow } from './world.ts'

/** Each leaves a box of the work tree, on a branch of its own. */
const reasons = {
  plain: ({ ok }, flags) => ok(`warmup ${flags}`),
  kept: ({ ok }, flags) => ok(`warmup ${flags} --keep`),
  held: ({ ok }, flags) => ok(`warmup ${flags}`).then(() => ok('hold add held --reason evidence')),
  retained: ({ ok }, flags) => ok(`warmup ${flags}`).then(() => ok('stop retained --retain')),
  unsaved: ({ cli }, flags) => cli(`run ${flags} --download missing -- true`),
  detached: ({ ok }, flags) => ok(`run ${flags} --detach -- sleep 600`),
  attached: ({ begin }, flags) => begin(flags),
}
const all = Object.keys(reasons)

const twice =
  (line) =>
  async ({ cli }) => {
    await cli(line)
    await cli(line)
  }
const eachBox = (work) => async (computer, ids) => {
  for (const id of ids) await work(computer, id)
}
const afterTtl = (minutes, work) => async (computer, ids) => {
  await computer.pass(minutes)
  await work(computer, ids)
}
const heartbeats = eachBox(({ cli }, id) => cli(`heartbeat ${id}`))
const fromLibrary = (end) =>
  eachBox(async ({ environment, root }, id) => {
    const folder = process.cwd()
    process.chdir(`${root}/a`)
    const attaching = attachBox(id, { environment, provider: 'process' })
    process.chdir(folder)
    await attaching.then(
      (box) => box[end](),
      (error) => expect(error.code).toBe('lease_ended'),
    )
  })

/** By the first column of the table in ARCHITECTURE.md: what the caller does, and the boxes that stay. */
const callers = {
  '`stop ID`': { act: eachBox((computer, id) => twice(`stop ${id}`)(computer)), stay: ['held'] },
  '`stop --mine`': { act: twice('stop --mine --yes'), stay: ['held', 'retained'] },
  '`stop --reuse`, for the box that has the name': {
    async act(computer) {
      for (const { reuse } of await computer.json('list')) await twice(`stop --reuse ${reuse}`)(computer)
    },
    stay: ['held', 'attached'],
  },
  "`stop --reuse .`, for the work tree's other boxes": { act: twice('stop --reuse .'), stay: all.slice(1) },
  '`release()`': { act: fromLibrary('release'), stay: ['held', 'retained'] },
  'The end of `run`, disposal and rollback': {
    async act(computer, ids) {
      await fromLibrary(Symbol.asyncDispose)(computer, ids)
      await eachBox(({ cli }, id) => cli(`run --id ${id} -- true`))(computer, ids)
      await computer.ok('run -- true')
    },
    stay: all,
  },
  'A heartbeat after the TTL': { mode: 'direct', act: afterTtl(100, heartbeats), stay: all },
  '`cleanup`': { mode: 'direct', act: afterTtl(100, twice('cleanup')), stay: ['kept', 'held', 'retained', 'unsaved', 'attached'] },
  'Automatic cleanup': {
    mode: 'direct',
    act: afterTtl(160, twice('run -- true')),
    stay: ['kept', 'held', 'retained', 'unsaved', 'attached'],
  },
  "A coordinator's expiry": { mode: 'coordinator', act: ({ pass }) => pass(100), stay: ['held', 'retained'] },
}

it('covers the callers that ARCHITECTURE.md lists', () => {
  const [, section] = /## Who deletes a box\n(.*?)\n## /s.exec(readFileSync('ARCHITECTURE.md', 'utf8'))
  expect([...section.matchAll(/^\| (.*?) \|/gm)].slice(1).map(([, first]) => first)).toEqual(Object.keys(callers))
})

const rows = modes.flatMap((mode) => Object.keys(callers).flatMap((name) => ((callers[name].mode ?? mode) === mode ? [[mode, name]] : [])))

it.each(rows)('in mode %s, %s leaves the boxes that it must, and deletes the others', slow, async (mode, name) => {
  const computer = await openComputer(mode, { provider: 'process' })
  const { root, json, settle } = computer
  for (const [slug, leave] of Object.entries(reasons)) {
    sh(`${root}/a`, `git init -q; git checkout -qb ${slug}`)
    await leave(computer, `--reuse . --slug ${slug}`)
  }
  sh(`${root}/a`, 'git checkout -qb other')
  const ids = (await json('list')).map(({ id }) => id)
  expect(ids).toHaveLength(all.length)
  await callers[name].act(computer, ids)
  await settle()
  const left = (await json('list')).filter(({ cleanup }) => cleanup.state !== 'gone').map(({ slug }) => slug)
  expect(new Set(left)).toEqual(new Set(callers[name].stay))
})
