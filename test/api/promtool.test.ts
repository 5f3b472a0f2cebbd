/** Prometheus's own checker reads the metrics of a real coordinator, the alert rules and the Grafana dashboard's queries. */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { dashboardSettings, populate } from '../../scripts/demo/dashboard.ts'
import { makeStage } from '../../scripts/demo/stage.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { applicationMetrics } from '../../src/telemetry/application-metrics.ts'
import { createRunnerMetrics } from '../../src/telemetry/runner-metrics.ts'
import { serviceOr } from '../support/services/skip.ts'
import { patience } from '../support/until.ts'

const root = resolve(import.meta.dirname, '../..')
const program = join(root, '.tmp/prometheus/usr/bin/promtool')

const promtool = (words, input = '') => {
  const { status, stdout, stderr } = spawnSync(program, words, { cwd: root, input, encoding: 'utf8' })
  return status === 0 ? 'ok' : stdout + stderr
}

serviceOr(
  'promtool',
  existsSync(program),
  '.ci/run',
)('with promtool', () => {
  it('the alert rules are valid, and fire only when something is wrong', () => {
    expect(promtool(['check', 'rules', '--lint-fatal', 'deploy/prometheus-rules.yaml'])).toBe('ok')
    expect(promtool(['test', 'rules', 'test/api/alert-cases.yaml'])).toBe('ok')
  })

  it(
    'the metrics are valid, show orphans and coverage, and have every series that is queried',
    { timeout: 180_000 * patience },
    async () => {
      const silent = { quiet: { type: 'slack', url: 'http://127.0.0.1:1', events: 'installation.forked' } }
      const stage = await makeStage({ ...dashboardSettings, LEASEHOLD_NOTIFICATIONS: JSON.stringify(silent) })
      onTestFinished(() => stage.clear())
      await stage.serve()
      await populate(stage)
      const cloud = openCloud(join(stage.folder, 'data/simulated.db'))
      cloud.addFault({ operation: 'list', effect: 'denied', count: null, lengthMs: null, page: null, location: 'sim-b', kind: 'disk' })
      cloud.addFault({ operation: 'create', effect: 'denied', count: 2, lengthMs: null, page: null, location: null, kind: null })
      cloud.close()
      for (let round = 0; round < 2; round++)
        await expect(stage.ask('/v1/leases', { backend: 'cloud' })).rejects.toThrow('permission_denied')
      await stage.ask('/v1/sweeps', { backend: 'cloud' })
      const { secret } = await stage.ask('/v1/tokens', { name: 'prometheus', role: 'reader' })
      const runners = createRunnerMetrics()
      const meter = runners.meter('default', 'leasehold')
      meter.statistics({ totalAssignedJobs: 0 })
      meter.runners([])
      meter.started({ scaleSetAssignTime: '2030-01-01T00:00:00Z', runnerAssignTime: '2030-01-01T00:00:30Z' })
      const served = await (
        await fetch(`http://127.0.0.1:${stage.port}/metrics`, { headers: { authorization: `Bearer ${secret}` } })
      ).text()
      const edge = { name: 'edge', sync: 'synced', health: 'degraded', drift: 'none', failures: 0, syncedAt: null }
      const applications = applicationMetrics({ status: { applications: [edge], sweeps: [] }, pruned: [] })
      const text = `${served}\n${await runners.registry.metrics()}\n${await applications.metrics()}`
      // The client library's own gauges break a naming rule, and are kept because they were released.
      const checked = text.replaceAll(/^.*nodejs_active_\w+_total.*\n/gm, '')
      expect(promtool(['check', 'metrics'], checked)).toBe('ok')
      expect(promtool(['check', 'metrics'], `${checked}leasehold_leases{`)).not.toBe('ok')

      const value = (series) =>
        Number(
          text
            .split('\n')
            .find((line) => line.startsWith(`leasehold_${series} `))
            ?.split(' ')
            .at(-1),
        )
      const covered = (kind) => value(`sweep_coverage_complete{project="default",backend="cloud",location="sim-b",kind="${kind}"}`)
      expect([covered('disk'), covered('machine'), value('removal_oldest_age_seconds')]).toEqual([0, 1, 0])
      expect(value('orphan_oldest_age_seconds')).toBeGreaterThan(0)
      expect(value('cost_per_hour{of="orphans",currency="USD"}')).toBeGreaterThan(0)
      expect(value('machine_cost_per_hour{kind="orphan",currency="USD"}')).toBe(value('cost_per_hour{of="orphans",currency="USD"}'))
      expect(value('machine_cost_per_hour{kind="lease",currency="USD"}')).toBeGreaterThan(0)

      const [rules, dashboard] = ['prometheus-rules.yaml', 'grafana-dashboard.json'].map((name) =>
        readFileSync(join(root, 'deploy', name), 'utf8'),
      )
      expect((rules + dashboard).match(/leasehold_\w+/g).filter((name) => !new RegExp(`^${name}[ {]`, 'm').test(text))).toEqual([])
      const queries = JSON.parse(dashboard).panels.map(({ id, targets }) => ({
        record: `p${id}`,
        expr: targets[0].expr.replace('$__rate_interval', '5m'),
      }))
      writeFileSync(join(stage.folder, 'queries.yaml'), JSON.stringify({ groups: [{ name: 'grafana', rules: queries }] }))
      expect(promtool(['check', 'rules', join(stage.folder, 'queries.yaml')])).toBe('ok')
    },
  )
})
