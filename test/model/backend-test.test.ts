/** When a wait of `backend test` ends early, how the backstop is judged, and what the test says. */
import { describe, expect, it } from 'vitest'
import { failed, ok } from '../../src/model/backend-test/checks.ts'
import { areLasting, classOfVerdict, isObstacle, trackObstacles } from '../../src/model/backend-test/failures.ts'
import { costText, judgeBackstop, machineStateOf, timingOf } from '../../src/model/backend-test/rehearsal.ts'
import { publicReport, summaryOf, testedBy } from '../../src/model/backend-test/results.ts'
import { timerTraitsOf } from '../../src/providers/registry.ts'

describe('an obstacle', () => {
  /** @param reads by second, the classes that a read shows */
  const endsWait = (reads, place = 'cloud') => {
    let since = new Map()
    for (const [second, failures] of Object.entries(reads)) {
      const obstacles = failures.map((failure) => ({ failure, cause: second }))
      since = trackObstacles(since, obstacles, second * 1000)
    }
    return areLasting(since, Object.keys(reads).at(-1) * 1000, place)
  }

  it.for([
    ['a denial of a minute', { 0: ['permission'], 60: ['permission'] }, true],
    ['a shorter denial', { 0: ['permission'], 59: ['permission'] }, false],
    ['a denial that came back', { 0: ['permission'], 30: [], 60: ['permission'] }, false],
    ['credentials that were rejected for a minute', { 0: ['credentials'], 60: ['credentials'] }, true],
    ['credentials that were rejected once', { 0: [], 60: ['credentials'] }, false],
    ['a protection', { 0: ['protection'] }, true],
    ['a keep tag', { 0: ['keep_tag'] }, true],
    ['a protection beside a new denial', { 0: ['protection', 'permission'] }, false],
    ['no obstacle', { 0: [], 600: [] }, false],
  ])('on a cloud: %s', ([, reads, ends]) => expect(endsWait(reads)).toBe(ends))

  it('counts at once on a local provider', () => expect(endsWait({ 0: ['permission'] }, 'local')).toBe(true))

  it('is in a denied or unauthenticated read, and in no other failed read', () => {
    const classesOf = (more) => machineStateOf({ kind: 'unknown', error: 'no', ...more }).obstacles.map(({ failure }) => failure)
    expect([{ denied: 'ec2:X' }, { isUnauthenticated: true }, {}].map(classesOf)).toEqual([['permission'], ['credentials'], []])
  })

  it('is in a verdict about a tag, and not in one that a lagging listing can cause', () => {
    expect(['protected.keep', 'protected.report-only'].map((reason) => isObstacle(classOfVerdict(reason)))).toEqual([true, false])
  })
})

describe('the backstop', () => {
  const present = (found) => machineStateOf({ kind: 'present', found: { existence: 'exists', providerState: 'x', ...found } })
  const stopped = present({ power: 'stopped' })
  const judge = (provider, last) => judgeBackstop({ provider: timerTraitsOf(provider), machine: 'm', beforeDue: present({}), last })

  it.for([
    ['aws', 'stopped', stopped, 'backstop'],
    ['aws', 'shutting down', present({ existence: 'going' }), undefined],
    ['aws', 'running', present({}), 'backstop'],
    ['aws', 'unreadable', machineStateOf({ kind: 'unknown', error: 'timeout' }), 'unreadable'],
    ['gcp', 'stopped', stopped, undefined],
    ['kubernetes', 'failed', present({ readiness: 'failed' }), undefined],
  ])('on %s, with a machine that is %s', ([provider, , last, failure]) => {
    const check = judge(provider, last)
    expect([check.result, check.failure]).toEqual([failure ? 'failed' : 'ok', failure])
  })

  it('gets two minutes on GCP, which counts from the start of the VM', () => {
    const secondsOn = (name) => timingOf({ name, visibilitySeconds: 0 }, 'cloud').timerSeconds
    expect(['gcp', 'aws'].map(secondsOn)).toEqual([120, 60])
  })
})

it('asks about the vCPUs of two machines, and about an Elastic IP only if the backend creates one', () => {
  const ask = (config) =>
    costText({ provider: { name: 'aws', backstop: 'destroys' }, config, account: 'a', timing: { marginMs: 0 }, vcpus: 2 })
  expect(ask({})).toContain('4 vCPUs')
  expect([{}, { elasticIp: true }].map((config) => ask(config).includes('Elastic IP'))).toEqual([false, true])
})

it('ends with the types, regions and mode that it tested', () => {
  const leases = ['cx23', 'cx23', 'cpx22'].map((machineType) => ({ machineType, location: 'fsn1' }))
  expect(summaryOf('hz', { steps: [], checks: [] }, testedBy(leases, 'direct'))).toBe(
    'Backend hz passed the test. It tested only cx23 and cpx22 in fsn1, in direct mode.',
  )
})

it('reports the class of the first failure, and only one from its own list', () => {
  const classOf = (...checks) => publicReport({}, { steps: [], checks }).failure
  expect([classOf(ok('')), classOf(failed('', 'quota'), failed('', 'timeout')), classOf(failed('', 'secret'))]).toEqual([
    null,
    'quota',
    'other',
  ])
})
