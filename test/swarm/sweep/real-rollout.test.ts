/** Each row is an application whose next commit updates a service and drops a release with a volume. */
import { rmSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { noPruning } from '../../../src/swarm/sweep/context.ts'
import { realWorld } from '../../support/prune-real.ts'
import { releaseFile } from '../../support/prune-world.ts'
import { engineAvailable } from '../../support/services/engines.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { startSwarm, swarmAvailable, type Swarm } from '../../support/services/swarm.ts'

const scripts = {
  works: 'sleep 3601',
  fails: 'exit 1',
  // The test decides when: after Swarm has called the update complete.
  late: 'until [ -e /signals/fail ]; do sleep 1; done; exit 1',
  forks: 'sleep 3601 & exit 0',
  // These two end once the dropped release is stopped.
  quits: 'until [ -e /signals/quit ]; do sleep 1; done; exit 0',
  crashes: 'until [ -e /signals/quit ]; do sleep 1; done; exit 1',
  // The first version of these two completed.
  completes: 'exit 0',
  migrates: 'sleep 3602',
}
/** The failure action makes no difference to these, so they run with only one. */
const independent = ['quits', 'crashes', 'migrates']
const isTask = ({ restart, version }): boolean => ['completes', 'migrates'].includes(version) && restart !== 'any'
const restarts = {
  none: { condition: 'none' },
  'on-failure': { condition: 'on-failure', delay: '10s' },
  any: { condition: 'any', delay: '10s' },
  periodic: { condition: 'any', delay: '1h' },
}

/** Swarm rolls back a task that ends during `monitor`, whatever its status. Under `any` with a short delay, a task is not meant to end. */
const hasWorked = (action: string, restart: string, version: string): boolean =>
  version === 'works' ||
  (version === 'migrates' && restart === 'any') ||
  (version === 'completes' && restart !== 'any' && action !== 'rollback')

for (const engine of ['installed', '26'] as const)
  serviceOr(
    `a Swarm (Engine: ${engine})`,
    swarmAvailable() && engineAvailable(engine),
    'run scripts/test-services.sh release as root',
  )(`a dropped volume on a real Swarm (Engine: ${engine})`, () => {
    let swarm: Swarm
    let image = ''

    beforeAll(async () => {
      swarm = await startSwarm(1, engine)
      image = await swarm.loadImage()
    }, 180_000)

    afterAll(() => swarm?.stop(), 120_000)

    it.each(['pause', 'continue', 'rollback'])(
      'is deleted exactly when the commit has worked, with failure_action %s',
      { timeout: 600_000 },
      async (action) => {
        const limits = { ...noPruning.limits, perSweep: 100, perDay: 100, sharePercent: 100 }
        const pruning = { ...noPruning, graceMs: 180_000, volumeGraceMs: 0, limits }
        const w = await realWorld(swarm, image, action, { pruning, reach: { image: null, engines: new Map() } })
        const services = async () =>
          (await swarm.get('/services')) as { ID: string; Spec: { Name: string }; UpdateStatus?: { State: string } }[]
        onTestFinished(async () => {
          await w.close()
          await swarm.docker(['service', 'rm', ...(await services()).map((one) => one.ID)])
        }, 120_000)
        const rows = Object.keys(restarts).flatMap((restart) =>
          Object.keys(scripts)
            .filter((version) => action === 'continue' || !independent.includes(version))
            .map((version) => ({ restart, version, name: `${action}-${restart}-${version}` })),
        )
        // Node networks save creating an overlay network for each release. The dropped releases share none with another row's service.
        const stack = (app: object, volumes = {}, network = 'host') =>
          JSON.stringify({
            services: { app: w.service({ ...app, networks: [network] }) },
            volumes,
            networks: { [network]: { external: true } },
          })
        const commit = (which: 'first' | 'second') => {
          const files = rows.flatMap(({ name, restart, version }) => {
            const deploy = { restart_policy: restarts[restart], update_config: { failure_action: action, monitor: '8s' } }
            const first = isTask({ restart, version }) ? 'true' : 'sleep 3600'
            const command = ['sh', '-c', which === 'first' ? first : scripts[version]]
            return [
              [`${name}.releases.yaml`, releaseFile({ [name]: {}, ...(which === 'first' && { [`${name}-old`]: { compose: 'old.yml' } }) })],
              [`${name}.yml`, stack({ command, deploy, volumes: [`${w.scratch.folder}:/signals:ro`] })],
            ]
          })
          w.repo.commit({ ...Object.fromEntries(files), 'old.yml': stack({ volumes: ['data:/data'] }, { data: {} }, 'bridge') })
        }
        const volumes = async () => (await swarm.docker(['volume', 'ls', '-qf', `name=^${action}-`])).trim().split('\n').toSorted()
        const volumesOf = (some: typeof rows) => some.map(({ name }) => `${name}-old_data`).toSorted()
        const allHave = (names: string[], state: string) =>
          w.polled(
            async () => (await Promise.all(names.map((name) => w.tasks(name)))).every((all) => all.includes(state)),
            `tasks are ${state}`,
          )
        const named = (version: string) => rows.filter((one) => one.version === version).map((one) => one.name)

        // Two earlier prunes end the canary stages, so that all rows are stopped in one sweep.
        for (const canary of action === 'continue' ? ['one', 'two'] : []) {
          w.repo.commit({ 'warm.releases.yaml': releaseFile({ [canary]: {} }), [`${canary}.yml`]: stack({ deploy: { replicas: 0 } }) })
          w.declare({ name: 'warm', policy: { prune: true }, more: { allow: { networks: ['host'] } } })
          await w.pass()
          w.repo.commit({ 'warm.releases.yaml': releaseFile({}) })
          await w.pass(4)
        }

        commit('first')
        const allow = { networks: ['host', 'bridge'], hostPaths: [w.scratch.folder] }
        w.declare(...rows.map(({ name }) => ({ name, policy: { prune: true, pruneVolumes: true }, more: { allow } })))
        // The controller's clock is over an hour ahead, so a one-off task that the first check saw running would count as a server.
        await swarm.node(1).setAvailability('pause')
        await w.pass()
        await swarm.node(1).setAvailability('active')
        expect((await w.prune().service.applications()).flatMap((one) => (one.error === null ? [] : [one.error, one.faults]))).toEqual([])
        await allHave(
          rows.flatMap((row) => [...(isTask(row) ? [] : [row.name]), `${row.name}-old`]),
          'running',
        )
        await allHave(
          rows.filter(isTask).map(({ name }) => name),
          'complete',
        )
        expect(await volumes()).toEqual(volumesOf(rows))

        commit('second')
        await w.pass()
        const ended = async () => (await services()).filter((one) => /(completed|paused)$/.test(one.UpdateStatus?.State ?? ''))
        await w.polled(async () => (await ended()).length === rows.length, 'Swarm has ended every update')
        await w.pass(1, 60_000)
        for (const name of named('late')) expect((await w.prune().service.application(name)).rollout.state, name).toBe('settling')
        writeFileSync(`${w.scratch.folder}/fail`, '')
        await allHave(named('late'), 'failed')

        const dependent = [...named('quits'), ...named('crashes')]
        if (dependent.length > 0) {
          await w.pass()
          expect(await w.stages()).toEqual(expect.arrayContaining(dependent.map((name) => `${name}-old scaled`)))
          writeFileSync(`${w.scratch.folder}/quit`, '')
          await allHave(named('quits'), 'complete')
          await allHave(named('crashes'), 'failed')
          for (const row of ['any-quits', 'any-crashes', 'on-failure-crashes'])
            await w.polled(
              async () => (await w.tasks(`${action}-${row}`)).filter((state) => state === 'complete' || state === 'failed').length > 1,
              `${row} ends again`,
            )
          // A server with a long restart delay counts as down only at the second check.
          await w.pass(2)
          rmSync(`${w.scratch.folder}/quit`)
          await allHave([...dependent.map((name) => `${name}-old`), `${action}-any-quits`, `${action}-any-crashes`], 'running')
        }

        const kept = rows.filter(({ restart, version }) => !hasWorked(action, restart, version))
        await w.passUntil(async () => (await volumes()).length <= kept.length, 'the volumes of the working commits are deleted')
        await w.pass(3)
        expect(await volumes()).toEqual(volumesOf(kept))
        for (const { name, version } of kept) {
          expect((await w.prune().service.explain(`${name}-old`))[0]?.why).toContain(`service ${name}_app`)
          expect(await w.tasks(`${name}-old`), name).toEqual(version === 'migrates' ? [] : ['running'])
        }
      },
    )
  })
