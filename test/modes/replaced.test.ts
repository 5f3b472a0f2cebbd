/** A work tree with several boxes: what a run's cleanup spares, and what a hold covers. */
import { writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { silentReporter } from '../../src/box/context.ts'
import { acquireLease } from '../../src/leasing/handle.ts'
import { createHolder } from '../../src/leasing/holder.ts'
import { openSharedSession } from '../../src/leasing/shared-session.ts'
import { sh } from '../cli/boxes/checkout.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { openWorkTree } from './work-tree-world.ts'
import { modes, openComputer, slow } from './world.ts'

const day = 24 * 60

const openProcessTree = async (mode) => {
  const computer = await openComputer(mode, { provider: 'process' })
  sh(`${computer.root}/a`, 'git init -q')
  return computer
}

it('gives a replaced box one more wait, and never deletes it in the run that names it', slow, async () => {
  const { ok, json, pass, settle, claims } = await openProcessTree('direct')
  const { id } = await json('warmup --reuse . --slug old')
  const after = async (minutes, flags) => {
    await pass(minutes)
    const { err } = await ok(`warmup ${flags} --slug new`)
    await ok('stop new')
    await settle()
    return { isNamed: err.includes('old has expired'), exists: claims.ids().includes(id) }
  }
  expect(await after(9 * day, '--reuse .')).toEqual({ isNamed: true, exists: true })
  expect(await after(6 * day, '--no-reuse')).toEqual({ isNamed: false, exists: true })
  expect(await after(2 * day, '--reuse .')).toEqual({ isNamed: true, exists: true })
  expect(await after(0, '--no-reuse')).toEqual({ isNamed: false, exists: false })
})

it('skips its cleanup if the search for earlier boxes fails', slow, async () => {
  const { ok, json, pass, settle, claims, root, environment } = await openProcessTree('direct')
  const { id } = await json('warmup --reuse . --slug old')
  await pass(9 * day)
  const warnings = []
  const reporter = { ...silentReporter, warn: (text) => warnings.push(text) }
  const io = { environment, folder: `${root}/a`, home: root }
  const { session, close } = await openSharedSession(io, reporter.warn)
  const get = (path, options) => (options?.query?.mine ? Promise.reject(new Error('locked')) : session.client.get(path, options))
  const holder = createHolder({ ...session, client: { ...session.client, get } }, { ...io, now: Date.now, reporter, notify: () => {} })
  await acquireLease(holder, { reuse: '.', slug: 'new' }, { signal: new AbortController().signal })
  await close()
  await settle()
  expect(claims.ids()).toContain(id)
  expect(warnings).toEqual([expect.stringContaining('the search for earlier boxes failed: locked')])
  await ok('warmup --no-reuse')
  await settle()
  expect(claims.ids()).not.toContain(id)
})

it('warns once of a short autoCleanup, and of an ignored --idle only if it was typed', slow, async () => {
  const { ok, root } = await openProcessTree('direct')
  const warmup = async (flags = '') => (await ok(`warmup --trust --reuse .${flags}`, 'a', { LEASEHOLD_AUTO_CLEANUP: '24h' })).err
  expect(await warmup()).toContain('instead of a week')
  writeFileSync(`${root}/a/.leasehold.yml`, 'idle: 5m\n')
  expect(await warmup()).not.toContain('warning')
  expect(await warmup(' --idle 5m')).toContain('keeps its longer idle timeout of 30m')
  expect(await warmup(' --idle 40m')).not.toContain('warning')
})

it.each(modes)('holds every box of the branch, and no other, in mode %s', slow, async (mode) => {
  const { ok, cli, json, root } = await openProcessTree(mode)
  const warmup = async (slug) => (await json(`warmup --reuse . --slug ${slug}`)).id
  const held = async () => new Set((await json('hold list')).map(({ targetID }) => targetID))
  const other = await warmup('other')
  sh(`${root}/a`, 'git checkout -qb feature')
  const ids = [await warmup('retained'), await warmup('test'), await warmup('lint')]
  await ok('stop retained --retain')
  expect(await json('hold add . --reason evidence')).toMatchObject({ targetType: 'lease', targetID: ids[2] })
  expect(await held()).toEqual(new Set(ids))
  const second = await json('hold add test --reason audit')
  expect([(await cli('hold remove .')).status, await held()]).toEqual([2, new Set(ids)])
  for (const line of [`hold remove ${second.id}`, 'hold remove lint', 'hold add other --reason audit']) await ok(line)
  expect(await json('hold remove .')).toMatchObject({ targetID: ids[1] })
  expect([(await cli('hold remove .')).status, await held()]).toEqual([4, new Set([other])])
})

withDocker('an overdue box with unsaved edits', () =>
  it('outlasts a failed create and the run that advises a copy', slow, async () => {
    const { ok, cli, json, pass, home, settle, read } = await openWorkTree('direct')
    home('echo "syncLimit: 1KB" >> .leasehold.yml')
    expect((await cli('run --sync-back -- seq 999 > large')).status).toBe(125)
    const { id } = await json('status .')
    home('git branch -m renamed')
    await pass(8 * day)
    expect((await cli('run --image absent:1 -- true')).status).toBe(125)
    await settle()
    expect((await ok('run -- true')).err).toContain(`leasehold cp ${id}:`)
    await ok('run -- true')
    await settle()
    expect(await read(id, 'large')).toContain('999')
  }),
)
