/** Applications from git on a real Swarm of one node, by the real commands and real processes, as the guide has it. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import type { ApplicationView, PlanAnswerView, PruneStatusView } from '../../src/swarm/wire.ts'
import { freePort, killCoordinators, leasehold, startCoordinator, type Coordinator, type Ran } from '../support/coordinator.ts'
import { makeRepository, type TestRepository } from '../support/git.ts'
import { serviceOr } from '../support/services/skip.ts'
import { borrowDeadlineMs, borrowSwarm } from '../support/services/shared-swarm.ts'
import { swarmAvailable, type Swarm } from '../support/services/swarm.ts'
import { until } from '../support/until.ts'

const onSwarm = serviceOr('a Swarm', swarmAvailable(), 'run as root, with apt-get install docker.io iproute2')

// Nothing is pulled or run: only the declared state is checked.
const compose = 'services:\n  web: {image: "hello:${TAG}", deploy: {replicas: 0}, configs: [site]}\nconfigs:\n  site: {file: ./site.conf}\n'
const files = (tag: string): Record<string, string> => ({
  'releases.yaml': 'releases:\n- name: web\n  compose: [compose.yml]\n  values: [values.yml]\n',
  'compose.yml': compose,
  'values.yml': `TAG: "${tag}"\n`,
  'site.conf': 'x',
})

onSwarm('applications on a real Swarm', () => {
  let swarm: Swarm
  let root: string
  let repository: TestRepository
  beforeAll(async () => {
    swarm = await borrowSwarm()
    root = mkdtempSync(join(tmpdir(), 'leasehold-prune-'))
    repository = makeRepository(join(root, 'edge'))
    repository.commit(files('1'))
    const source = `{repoURL: ${repository.folder}, revision: main, releaseFile: releases.yaml}`
    writeFileSync(join(root, 'applications.yaml'), `applications:\n- name: edge\n  source: ${source}\n`)
  }, borrowDeadlineMs)
  afterEach(killCoordinators)
  afterAll(async () => {
    await swarm.stop()
    rmSync(root, { recursive: true, force: true })
  }, 60_000)

  const start = async (name: string, command?: readonly string[]): Promise<Coordinator> => {
    const data = join(root, name)
    mkdirSync(data, { recursive: true })
    const env = { LEASEHOLD_APPSET_FILE: join(root, 'applications.yaml'), LEASEHOLD_SWARMS: `unix://${swarm.socket}` }
    return startCoordinator({ data, port: await freePort(), env, ...(command && { command }) })
  }
  const on = (coordinator: Coordinator) => {
    const run = (...args: string[]): Promise<Ran> =>
      leasehold(['swarm', ...args], { env: { LEASEHOLD_DATA: coordinator.data, LEASEHOLD_URL: coordinator.url }, cwd: root })
    const json = async <T>(...args: string[]): Promise<T> => JSON.parse((await run(...args, '--json')).stdout) as T
    return { run, json }
  }
  /** The lab has no route to a registry. */
  const appliedAs = (revision: number): unknown =>
    expect.stringMatching(
      `^edge: applied: web deployed as revision ${revision}, warning: the registry lookup of image hello:\\d failed.*\n$`,
    )
  const images = async (): Promise<string[]> => {
    const services = (await swarm.get('/services')) as { Spec: { TaskTemplate: { ContainerSpec: { Image: string } } } }[]
    return services.map((one) => one.Spec.TaskTemplate.ContainerSpec.Image)
  }

  it(
    'are planned, approved, deployed and shown; a second installation with the same id reports its owner, and changes nothing',
    { timeout: 200_000 },
    async () => {
      const first = on(await start('first'))
      await until(async () => (await first.json<ApplicationView[]>('list'))[0]?.planHash != null, 'it is planned', 60_000)
      const [answer] = await first.json<PlanAnswerView[]>('plan', 'edge')
      if (answer?.kind !== 'plan') throw new Error(JSON.stringify(answer))
      expect(await images()).toEqual([])
      // The approved plan is outdated, so nothing is written.
      repository.commit(files('2'))
      const old = await first.run('apply', 'edge', '--approve', answer.plan.hash)
      expect({ status: old.status, out: old.stdout }).toEqual({ status: 1, out: expect.stringMatching(/^edge: changed: /) as string })
      expect(await images()).toEqual([])
      const [fresh] = await first.json<PlanAnswerView[]>('plan', 'edge')
      if (fresh?.kind !== 'plan') throw new Error(JSON.stringify(fresh))
      const applied = await first.run('apply', 'edge', '--approve', fresh.plan.hash)
      expect(applied).toMatchObject({ status: 0, stdout: appliedAs(1), stderr: '' })
      expect(await images()).toEqual(['hello:2'])
      expect((await first.run('status', '--check')).status).toBe(0)
      expect((await first.run('history', 'edge')).stdout).toMatch(/web +1 +committed, \w+ +cd\/default\/edge/)

      const second = on(await start('second', ['swarm', 'controller']))
      const rival = async (): Promise<PruneStatusView['swarms'][number]['standing']> =>
        (await second.json<{ swarms: PruneStatusView['swarms'] }>('status')).swarms[0]?.standing ?? null
      await until(async () => (await rival())?.mode === 'report', 'the second knows where it stands', 60_000)
      expect(await rival()).toMatchObject({ code: 'another-controller', rival: { appSet: join(root, 'applications.yaml') } })
      const check = await second.run('status', '--check')
      expect(check.status).toBe(3)
      expect(check.stderr).toMatch(/the controller id "default" .* instance \w+, .*applications\.yaml/)
      repository.commit(files('3'))
      const refused = await second.run('apply', 'edge')
      expect(refused.status).toBe(1)
      expect(await images()).toEqual(['hello:2'])
      // The first installation keeps working.
      expect(await first.run('apply', 'edge')).toMatchObject({ status: 0, stdout: appliedAs(2) })
      expect(await images()).toEqual(['hello:3'])
    },
  )

  it('an applications-only process refuses a lease at once, and says where to request it', { timeout: 100_000 }, async () => {
    const alone = await start('alone', ['swarm', 'controller'])
    const env = { LEASEHOLD_DATA: alone.data, LEASEHOLD_URL: alone.url }
    const { status, stderr } = await leasehold(['warmup'], { env, cwd: root })
    expect({ status, stderr }).toEqual({
      status: 1,
      stderr: expect.stringMatching(/controller.*coordinator.*\(backend_unavailable\)/),
    })
  })
})
