/**
 * Generated pairs of commits. Each program writes a row into each of its volumes. After an automated sync it must still read its rows on
 * every replica, unless the sync did not happen. The oracle reads only the fake Swarm's services and tasks. `LEASEHOLD_PAIRS_SEED` picks other pairs.
 */
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { tier } from '../../support/tiers.ts'
import { committed } from './commit-world.ts'

const seed = Number(process.env.LEASEHOLD_PAIRS_SEED ?? 1)
const numRuns = tier === 'release' ? 400 : 30

/** A program keeps its `id` through every rename. A volume with a `name` keeps that in any release. */
const program = fc.record({
  image: fc.constantFrom('postgres', 'redis', 'web'),
  place: fc.constantFrom(['shop', 'pg'], ['shop', 'pg'], ['shop', 'front'], ['infra', 'edge']),
  paths: fc.constantFrom(['/data'], ['/data'], ['/data', '/log'], []),
  replicas: fc.constantFrom(1, 1, 1, 2),
  storage: fc.constantFrom('volume', 'volume', 'volume', 'volume', 'named', 'disposable', 'bind'),
})

const programOf = ({ image, place: [application, release], paths, replicas, storage }, index: number) => ({
  id: `p${index}`,
  key: `s${index}`,
  application,
  release,
  image,
  tag: 1,
  replicas,
  isDisposable: storage === 'disposable',
  mounts: paths.map((path, at) => {
    const key = `v${index}${at}`
    return storage === 'bind' ? { host: `/srv/${key}`, path } : { key, path, ...(storage === 'named' && { name: `named_${key}` }) }
  }),
})

const inRelease = (all, { release }) => all.filter((one) => one.release === release)
const assign = (some, change) => some.map((one) => Object.assign(one, change))
const firstMount = (one, change) => one.mounts.length > 0 && one.mounts.splice(0, 1, ...change(one.mounts[0]))

/** Each gets the programs, two of them, and a fresh name. */
const harmless = {
  'bump the image': (all, one) => one.tag++,
  'add a volume': (all, one, other, name) => one.mounts.push({ key: name, path: `/${name}` }),
  'add a service': (all, one, other, name) =>
    all.push({ ...one, id: name, key: name, image: name, mounts: [{ key: name, path: '/data' }] }),
  'drop a service': (all, one) => all.length > 1 && all.splice(all.indexOf(one), 1),
  'add a trailing slash': (all, one) => firstMount(one, (mount) => [{ ...mount, path: mount.path.replace(/\/?$/, '/') }]),
  'rename the application': (all, { application }, other, name) =>
    assign(
      all.filter((one) => one.application === application),
      { application: name },
    ),
}
const edits = {
  ...harmless,
  'drop a mount': (all, one) => one.mounts.shift(),
  'use a tmpfs': (all, one) => firstMount(one, ({ path }) => [{ path, type: 'tmpfs' }]),
  'use an anonymous volume': (all, one) => firstMount(one, ({ path }) => [{ path, type: 'volume' }]),
  'use a bind mount': (all, one, other, name) => firstMount(one, ({ path }) => [{ path, host: `/srv/${name}` }]),
  'change a path': (all, one, other, name) => firstMount(one, (mount) => [{ ...mount, path: `/${name}` }]),
  'swap two paths': (all, one) =>
    assign([one], { mounts: one.mounts.map((mount, at) => ({ ...mount, path: one.mounts.at(-1 - at).path })) }),
  'rename a volume': (all, one, other, name) => firstMount(one, ({ path }) => [{ path, key: name }]),
  "take another's volume": (all, one, other) => firstMount(one, (mount) => [{ ...(other.mounts[0] ?? mount), path: mount.path }]),
  'rename a service': (all, one, other, name) => assign([one], { key: name }),
  'rename a release': (all, one, other, name) => assign(inRelease(all, one), { release: name }),
  'move a service': (all, one, { application, release }) => assign([one], { application, release }),
  'split a release': (all, one, other, name) => assign([one], { release: name }),
  'merge two releases': (all, one, { application, release }) => assign(inRelease(all, one), { application, release }),
  'move a release': (all, one, { application }) => assign(inRelease(all, one), { application }),
  'change the replicas': (all, one) => assign([one], { replicas: 3 - one.replicas }),
}

const edit = fc.tuple(fc.constantFrom(...Object.keys(edits)), fc.nat(11), fc.nat(11))
const pair = fc.tuple(fc.array(program, { minLength: 2, maxLength: 4 }), fc.array(edit, { minLength: 1, maxLength: 3 }))

const pairs = fc.sample(pair, { seed, numRuns }).map(([programs, steps], number) => {
  const before = programs.map(programOf)
  const after = structuredClone(before)
  for (const [index, [kind, one, other]] of steps.entries())
    edits[kind](after, after[one % after.length], after[other % after.length], `new${index}`)
  const kinds = steps.map(([kind]) => kind)
  return [`${seed}.${number}: ${kinds.join(', ')}`, { before, after, isHarmless: kinds.every((kind) => kind in harmless) }]
})

const appSetOf = (programs) => {
  const applications = {}
  for (const { application, release, key, image, tag, replicas, isDisposable, mounts } of programs) {
    applications[application] ??= {}
    applications[application][release] ??= { services: {}, volumes: {} }
    const compose = applications[application][release]
    compose.services[key] = {
      image: `${image}:${tag}`,
      volumes: mounts.map((one) => (one.type ? { type: one.type, target: one.path } : `${one.key ?? one.host}:${one.path}`)),
      deploy: { replicas, labels: isDisposable ? { 'leasehold-local-data': 'disposable' } : {} },
    }
    for (const mount of mounts) if (mount.name) compose.volumes[mount.key] = { name: mount.name }
  }
  return applications
}

const nameOf = ({ release, key }) => `${release}_${key}`
const samePath = (a: string, b: string) => a.replace(/\/$/, '') === b.replace(/\/$/, '')

/** For each replica, the disk that it has at the path; null if nothing lasting is mounted there. */
const disksAt = async (w, one, path: string) => {
  const { body: tasks } = await w.fake.engine.call({ method: 'GET', path: '/tasks', signal: new AbortController().signal })
  return tasks
    .filter(({ ServiceID }) => ServiceID === w.service(nameOf(one)).id)
    .map(({ NodeID, Spec }) => {
      const source = Spec.ContainerSpec.Mounts?.find(({ Target }) => samePath(Target, path))?.Source
      return source ? `${NodeID} ${source}` : null
    })
}

/** The losses that cannot be told from a harmless commit. The limits page lists them. */
const exceptions = {
  'the data is disposable': ({ old }) => old.isDisposable,
  'the data was in a bind mount, and no volume takes its place': ({ old, now, mount }) =>
    mount.host &&
    (nameOf(old) !== nameOf(now) || old.replicas < now.replicas || !now.mounts.some((one) => one.key && samePath(one.path, mount.path))),
  'it was renamed into another application, and the old one remains': ({ old, now, after }) =>
    nameOf(old) !== nameOf(now) && old.application !== now.application && after.some((one) => one.application === old.application),
  'it was renamed, and has neither the path nor the key of the volume': ({ old, now, mount }) =>
    nameOf(old) !== nameOf(now) && !now.mounts.some((one) => samePath(one.path, mount.path) || one.key === mount.key),
}

it.each(pairs)('no program loses its rows, and the revert deploys: %s', { timeout: 120_000 }, async (_, { before, after, isHarmless }) => {
  const w = await committed(appSetOf(before))
  expect(await w.outcome()).toBe('deploys')
  const rows = new Set()
  for (const one of before)
    for (const { path } of one.mounts) for (const disk of await disksAt(w, one, path)) rows.add(`${disk} ${one.id} ${path}`)

  await w.push(appSetOf(after))
  if (isHarmless) expect(await w.outcome()).toBe('deploys')
  const lost = []
  for (const old of before) {
    const now = after.find(({ id }) => id === old.id)
    if (now === undefined || (await w.outcomeOf(now.application)) !== 'deploys') continue
    for (const mount of old.mounts) {
      const readsRow = (await disksAt(w, now, mount.path)).every((disk) => rows.has(`${disk} ${old.id} ${mount.path}`))
      const isExcepted = Object.values(exceptions).some((applies) => applies({ old, now, mount, after }))
      if (!readsRow && !isExcepted) lost.push({ old, now, mount })
    }
  }
  expect(lost).toEqual([])

  await w.approveWaiting()
  await w.push(appSetOf(before))
  // A dropped service that still writes to the volume must be deleted first.
  expect(await w.outcome()).toMatch(/^deploys$|would write to volume \w+ beside the dropped/)
})
