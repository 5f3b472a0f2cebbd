import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { chartRepository, helmAvailable, siteChart } from '../../support/charts.ts'
import { realWorld } from '../../support/prune-real.ts'
import { borrowDeadlineMs, borrowSwarm } from '../../support/services/shared-swarm.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { swarmAvailable, type Swarm } from '../../support/services/swarm.ts'

serviceOr(
  'a Swarm and Helm',
  swarmAvailable() && helmAvailable,
  'scripts/test-services.sh merge',
)('a chart on a real Swarm', () => {
  let swarm: Swarm

  beforeAll(async () => {
    swarm = await borrowSwarm()
  }, borrowDeadlineMs)

  afterAll(() => swarm?.stop(), 120_000)

  it('is deployed from a repository, upgraded and pruned', { timeout: 300_000 }, async () => {
    const image = await swarm.loadImage()
    const charts = await chartRepository()
    const w = await realWorld(swarm, image, 'site', { environment: charts.environment, reach: { image: null, engines: new Map() } })
    onTestFinished(() => w.close())
    w.repo.commit({ 'own.yaml': `app: {image: "${image}"}` })
    for (const version of ['1.0.0', '1.1.0']) {
      charts.publish(version, siteChart(version))
      const chart = { ref: 'ops/site', version, values: ['own.yaml'], repositories: [{ name: 'ops', url: charts.url }] }
      w.declare({ name: 'site', more: { source: { repoURL: w.repo.folder, revision: 'main', chart } } })
      await w.passUntil(async () => (await w.prune().service.application('site')).rollout.state === 'worked', `${version} has worked`)
      const container = (await swarm.docker(['ps', '-qf', 'name=site_app'])).trim()
      expect(await swarm.docker(['exec', container, 'sh', '-c', 'echo $VERSION; cat /page'])).toBe(`${version}\npage ${version}`)
      expect(await w.prune().service.application('site')).toMatchObject({ sync: 'synced', drift: 'none' })
    }
    expect(await w.volumes([1])).toEqual(['site_data'])
    w.declare()
    await w.reaches('scaled')
    await w.ends()
    expect([await w.names(), await w.volumes([1])]).toEqual([[], ['']])
  })
})
