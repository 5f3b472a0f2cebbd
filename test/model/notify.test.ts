import { expect, it } from 'vitest'
import { parseTargets, retryMs, wants } from '../../src/model/notify/targets.ts'

const slack = { type: 'slack', url: 'https://hooks.example/canary' }
const parse = (target) => parseTargets(JSON.stringify({ team: target }))[0]

it.each([
  [{ ...slack, type: 'mail' }, 'type must be one of webhook, slack, sentry'],
  [{ type: 'slack' }, 'it needs url, urlEnv or urlFile'],
  [{ ...slack, urlEnv: 'URL' }, 'set url or urlEnv, not both'],
  [{ type: 'slack', urlEnv: slack.url }, 'urlEnv must be the name of a variable'],
  [{ ...slack, type: 'webhook' }, 'needs secretEnv or secretFile'],
  [{ ...slack, type: 'webhook', secret: 'canary' }, 'unknown key "secret"'],
  [{ ...slack, events: ['lease.gone'] }, 'no event matches "lease.gone"'],
  [{ ...slack, events: ['finding.*:orfan'] }, 'no event matches'],
  [{ ...slack, projects: [] }, 'projects must be a list'],
])('refuses the target %j', (target, why) => {
  expect(() => parse(target)).toThrow(why)
  expect(() => parse(target)).not.toThrow('canary')
})

it.each([
  [undefined, 'finding.opened', 'stuck', true],
  [undefined, 'finding.resolved', 'orphan', true],
  [undefined, 'finding.resolved', 'stuck', false],
  [undefined, 'lease.created', undefined, false],
  ['lease.*', 'lease.created', undefined, true],
  ['*', 'hold.added', undefined, true],
])('with events %j, wants %s of %s: %s', (events, code, finding, wanted) => {
  expect(wants(parse({ ...slack, events }), { code, project: 'a', payload: { code: finding } })).toBe(wanted)
})

it('retries after 1 s at first, and at least once an hour', () => {
  expect([retryMs(1), retryMs(5000), retryMs(1, 30_000), retryMs(1, 1e12)]).toEqual([1000, 300_000, 30_000, 3_600_000])
})
