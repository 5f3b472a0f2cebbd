/** Evaluates the shipped alert rules with Prometheus's own checker. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

const root = resolve(import.meta.dirname, '../..')
const rules = join(root, 'deploy/prometheus-rules.yaml')

/** The alerts that fire once a scrape has stayed the same for ten minutes. */
export const firingAlerts = (scrape: string): string[] => {
  const samples = [...scrape.matchAll(/^(leasehold_.*) (\S+)$/gm)]
  const names = [...readFileSync(rules, 'utf8').matchAll(/alert: (\w+)/g)].map(([, name]) => name)
  const test = {
    interval: '1m',
    input_series: samples.map(([, series, value]) => ({ series, values: `${Number(value).toFixed(3)}+0x10` })),
    alert_rule_test: names.map((alertname) => ({ eval_time: '10m', alertname, exp_alerts: [] })),
  }
  const file = join(mkdtempSync(join(tmpdir(), 'alerts-')), 'test.yaml')
  writeFileSync(file, JSON.stringify({ rule_files: [rules], tests: [test] }))
  const { stdout, stderr, error } = spawnSync(join(root, '.tmp/prometheus/usr/bin/promtool'), ['test', 'rules', file], { encoding: 'utf8' })
  if (error) throw error
  // The test expects no alert, so promtool reports each one that fires.
  return [...(stdout + stderr).matchAll(/alertname: ?(\w+), time/g)].map(([, name]) => name)
}
