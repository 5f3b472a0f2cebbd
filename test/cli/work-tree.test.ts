/** `reuse: true` and `--reuse .`, in direct mode on the simulated cloud. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { toApprove } from '../../src/model/repo/trust.ts'
import { sh } from './boxes/checkout.ts'
import { directWorld } from './direct-world.ts'

const repository = (file = 'provider: simulated\nreuse: true\n') => {
  const world = directWorld()
  const main = world.elsewhere
  writeFileSync(join(main, '.leasehold.yml'), file)
  sh(main, 'git init -q -b main; git add .; git commit -qm one; git worktree add -q --detach ../second')
  const run = (line, folder = main, more = {}) => world.run(line, { folder, environment: { ...world.environment, ...more } })
  const box = async (folder = main, flags = '', more = {}) => JSON.parse((await run(`warmup --trust --json${flags}`, folder, more)).out).id
  return { ...world, main, second: join(main, '../second'), run, box }
}

it('gives each work tree one box, from any of its folders', async () => {
  const { main, second, box, run } = repository()
  sh(main, 'mkdir sub; ln -s "$PWD/sub" ../link')
  const [first, other] = [await box(), await box(second)]
  expect([await box(join(main, '../link')), await box(second)]).toEqual([first, other])
  sh(main, 'git worktree remove ../second')
  expect((await run('list')).out).toContain(`${second} (missing)`)
  sh(main, 'git worktree add -q --detach ../second')
  const ids = [first, other, await box(second), await box(main, ' --no-reuse'), await box(main, '', { CI: 'true' })]
  expect(new Set(ids).size).toBe(ids.length)
})

it('takes a new box on another branch, and stops only the box of the current one, unless it is kept', async () => {
  const { main, second, box, run, machines } = repository()
  const kept = await box(main, ' --keep')
  await box(second)
  expect((await run('list')).out.match(/never/g)).toHaveLength(1)
  for (const line of ['status .', 'explain .', 'hold add . --reason evidence']) expect((await run(line)).out).toContain(kept)
  expect(await run('stop .')).toMatchObject({ status: 2, err: expect.stringContaining(`"leasehold stop ${kept}"`) })
  expect((await run('hold remove .')).status).toBe(0)
  sh(main, 'git checkout -qb feature')
  expect(await run('status .')).toMatchObject({ status: 4, err: expect.not.stringContaining('last lease') })
  expect((await run('warmup --trust')).err).toMatch(new RegExp(`because its branch changed; \\S+ is kept.*stop ${kept}`))
  sh(main, 'git checkout -qb third')
  await box()
  expect(await run('stop .')).toMatchObject({ status: 0, err: expect.stringMatching(/other boxes were not stopped.*kept until/) })
  sh(main, 'git checkout -q feature')
  expect([machines().length, (await run('stop --reuse .')).status]).toEqual([3, 0])
  sh(main, 'git checkout -q main')
  expect([machines().length, await box()]).toEqual([2, kept])
  await run(`stop ${kept}`)
  expect([machines().length, (await run('stop --reuse .')).status]).toEqual([1, 4])
  expect(await run('status .')).toMatchObject({ status: 4, err: expect.stringContaining(`explain ${kept}`) })
  for (const line of ['explain .', 'receipt .']) expect((await run(line)).out).toContain(kept)
  const retained = await box()
  await run('stop --reuse . --retain')
  expect((await run('status .')).out).toContain(retained)
  expect((await run('stop .')).status).toBe(2)
})

it('replaces the box where a named one is refused', async () => {
  const { box, run, main } = repository('reuse: true\n')
  await run('backend add one --provider simulated --default')
  await box()
  await box(main, ' --reuse dev')
  await run('backend add two --provider simulated --default')
  expect(await run('warmup --trust')).toMatchObject({ status: 0, err: expect.stringContaining('its backend is one, not two') })
  expect((await run('warmup --reuse dev')).err).toContain('cannot be reused')
})

it.each([
  ['reuse: dev', 'only --reuse can give a name'],
  ['reuse: true', 'leaves its box running'],
  ['services: { db: { image: a, port: 1 } }', 'cannot run services'],
  ['services: { a: { image: a, port: 1 }, b: { image: b, port: 1 } }', 'only one can use port 1'],
  ['services: { db: { image: a, port: 1, env: { PASSWORD: } } }', 'none is forwarded'],
  ['user: node', 'has no user option'],
])('refuses %s before it creates anything', async (entry, why) => {
  const { run, machines } = repository(`provider: simulated\n${entry}\n`)
  expect([await run('warmup'), machines()]).toMatchObject([{ status: 2, err: expect.stringContaining(why) }, []])
})

it('refuses --reuse . outside a work tree', async () => {
  const { run, main } = repository()
  mkdirSync(join(main, '../plain'))
  expect(await run('warmup --provider simulated --reuse .', join(main, '../plain'))).toMatchObject({ status: 2 })
})

it('needs no approval on Docker within the default timers, and a new one when a service joins a secret', () => {
  expect([{}, { ttl: 86_400 }].map((more) => toApprove({ reuse: '.', ...more }, 'box', 'docker').actions.length)).toEqual([0, 1])
  const file = { env: { TOKEN: null } }
  expect(toApprove({ ...file, services: { db: { image: 'a', port: 1 } } }, 'box').entries).not.toEqual(toApprove(file, 'box').entries)
})
