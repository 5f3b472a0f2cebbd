/** Which end of a forecast counts as the scheduled deletion. */
import { expect, it } from 'vitest'
import { forecastView } from '../../src/model/explain/forecast-text.ts'
import { forecastOf } from '../../src/model/explain/forecast.ts'
import { verdictOutlook } from '../../src/model/explain/sweep-outlook.ts'

const now = 1_000_000
const sweeps = { nextAt: now + 1000, intervalMs: 60_000, problems: [] }
const orphan = {
  target: 'simulated/a/i-1',
  verdict: { kind: 'orphan', reason: 'orphan.owner-ended', until: null },
  quarantine: null,
  plan: null,
  mode: 'delete',
  graceMs: 5000,
  now,
  sweeps,
}
const forecastWith = (changes) => forecastView(forecastOf(verdictOutlook({ ...orphan, ...changes }, [], [])), now)

it('schedules the deletion of an orphan for the end of its quarantine', () => {
  expect(forecastWith({}).deletion).toEqual({ at: new Date(now + 5000).toISOString(), by: 'sweep', reason: 'a sweep' })
})

it.each([
  [{ mode: 'report' }, 'a sweep (blocked by: report mode)'],
  [{ awaitsApproval: true }, 'a sweep (blocked by: approval)'],
  [{ sweeps: { ...sweeps, problems: [{ what: 'account problem', until: null }] } }, 'a sweep, if its account problem is fixed'],
])('schedules no deletion of an orphan with %j', (changes, brief) => {
  expect(forecastWith(changes)).toMatchObject({ deletion: null, brief })
})
