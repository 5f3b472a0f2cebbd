/** Whole app sets as plain data, committed to a fake Swarm of two nodes under automated sync. */
import { root } from '../../support/engine.ts'
import { pruneWorld } from '../../support/prune-sweeps.ts'
import { playedNode } from '../../support/prune-volumes.ts'
import { releaseFile } from '../../support/prune-world.ts'

/** Every volume key that a service mounts is declared, with its definition from `volumes` if there is one. */
const composeOf = ({ services, volumes = {}, ...rest }) => {
  const mounts = Object.values(services).flatMap((service) => service.volumes ?? [])
  const keys = mounts.map((mount) => mount.source ?? /^(\w+):/.exec(mount)?.[1]).filter(Boolean)
  return JSON.stringify({ services, volumes: Object.fromEntries(keys.map((key) => [key, volumes[key] ?? {}])), ...rest })
}

/** @param first by application and release, a Compose file */
export const committed = async (first, { policy = {}, ...options } = {}) => {
  const w = await pruneWorld({ apps: [], ...options })
  w.fake.nodes = 2
  w.wire.nodes = [1, 2].map((number) => playedNode(`node${number}`).listed)
  let names = []
  const push = async (applications, files = {}) => {
    names = Object.keys(applications)
    const releases = Object.values(applications).flatMap(Object.entries)
    const releaseFiles = names.map((name) => {
      const own = Object.keys(applications[name]).map((release) => [release, {}])
      return [`${name}.releases.yaml`, releaseFile(Object.fromEntries(own))]
    })
    const composeFiles = releases.map(([name, compose]) => [`${name}.yml`, composeOf(compose)])
    w.repo.commit({ ...Object.fromEntries([...releaseFiles, ...composeFiles]), ...files })
    const volumes = releases.flatMap(([, compose]) => Object.values(compose.volumes ?? {}).flatMap(({ name }) => name ?? []))
    const allow = { volumes: [...new Set(volumes)], hostPaths: ['/srv', '/var/run'] }
    w.declare(...names.map((name) => ({ name, policy, more: { allow } })))
    await w.pass(2)
  }
  const shown = (name = names[0]) => w.prune().service.application(name)
  const outcomeOf = async (name: string) => {
    const { sync, error, waitsForPerson } = await shown(name)
    if (sync === 'synced' && error === null) return 'deploys'
    return waitsForPerson && error?.includes('--approve') ? 'waits' : error
  }
  await push(first)
  return {
    ...w,
    push,
    shown,
    outcomeOf,
    /** `deploys` if every application did, or else `waits` or the error of the first that did not. */
    outcome: async () => (await Promise.all(names.map(outcomeOf))).find((one) => one !== 'deploys') ?? 'deploys',
    specs: () => structuredClone(w.fake.objects('service').map(({ spec }) => spec)),
    async approveWaiting() {
      for (const name of names) {
        if ((await outcomeOf(name)) !== 'waits') continue
        const [{ plan }] = await w.prune().service.plan(name)
        await w.prune().service.apply(name, { actor: root, approve: plan.hash })
        await w.settle()
      }
    },
  }
}
