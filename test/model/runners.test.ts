import { placeRunners } from '../../src/model/runners/placement.ts'
import { expect, it } from 'vitest'
import { keepLabel } from '../../src/model/labels/keep.ts'
import { checkUserLabels } from '../../src/model/labels/index.ts'
import { jobLabels, pickupSeconds } from '../../src/model/runners/jobs.ts'
import { condense } from '../../src/model/runners/output.ts'
import { githubScope } from '../../src/model/runners/scope.ts'
import { parseRunners } from '../../src/model/settings/runners.ts'

it.each([
  ['https://www.github.com/acme/', 'https://github.com/acme', 'https://api.github.com', 'orgs/acme'],
  ['https://github.com/acme/web.git', 'https://github.com/acme/web', 'https://api.github.com', 'repos/acme/web'],
  ['https://acme.ghe.com/tools', 'https://acme.ghe.com/tools', 'https://api.acme.ghe.com', 'orgs/tools'],
  ['https://git.example.org:8443/acme', 'https://git.example.org:8443/acme', 'https://git.example.org:8443/api/v3', 'orgs/acme'],
  ['https://github.com/enterprises/acme', 'https://github.com/enterprises/acme', 'https://api.github.com', 'enterprises/acme'],
])('finds the API of %s', (text, url, api, path) => {
  expect(githubScope(text)).toEqual({ url, api, path })
})

const set = { github: 'https://git.example.org/acme', tokenEnv: 'TOKEN' }

it('gives a set its defaults', () => {
  expect(parseRunners(JSON.stringify({ 'ci/big': { ...set, type: 'large' } }))).toMatchObject([
    { project: 'ci', name: 'big', group: 'default', max: 10, jobTimeoutSeconds: 21_600, allowProcess: false, machine: { type: 'large' } },
  ])
})

it.each([
  ["GitHub's six hours", {}, null, null, { set: { jobTimeoutSeconds: 21_600 } }],
  ['the same under a wide limit', {}, 86_400, null, { set: { jobTimeoutSeconds: 21_600 } }],
  ["what the project's limit leaves", {}, 7200, null, { set: { jobTimeoutSeconds: 6300 } }],
  ['less with idle runners', { min: 1 }, 7200, null, { set: { jobTimeoutSeconds: 3600 } }],
  ['what the shorter of two limits leaves', { fleet: 'warm' }, 7200, 5400, { set: { jobTimeoutSeconds: 4500 } }],
  ['a refusal instead of under an hour', {}, 3600, null, { problem: expect.stringContaining('jobTimeout 1h and 15m') }],
  ['a refusal instead of less than it asked for', { jobTimeout: '6h' }, 7200, null, { problem: expect.stringContaining('jobTimeout 6h') }],
])('gives a job %s', (_, change, maxTtlSeconds, ttlSeconds, expected) => {
  const [declared] = parseRunners(JSON.stringify({ big: { ...set, ...change } }))
  const offer = {
    project: { deletedAt: null, maxTtlSeconds },
    backends: [{ name: 'cloud', provider: 'aws', isDefault: true, deletedAt: null }],
    fleets: [{ name: 'warm', backend: 'cloud', ttlSeconds, deletedAt: null }],
  }
  expect(placeRunners(declared, offer)).toMatchObject(expected)
})

it.each([
  [{ github: 'http://git.example.org/acme' }, 'github must be'],
  [{ github: 'https://user:password@git.example.org/acme' }, 'github must be'],
  [{ github: 'https://git.example.org/enterprises' }, 'github must be'],
  [{ tokenEnv: null }, 'exactly one of'],
  [{ tokenFile: '/token' }, 'exactly one of'],
  [{ tokenEnv: null, app: { clientId: 'a', installationId: 1, keyFile: 'relative.pem' } }, 'app must be'],
  [{ fleet: 'warm', image: 'other' }, 'a fleet determines'],
  [{ jobTimeout: '24h' }, 'from 1m to 23h45m'],
  [{ max: -1 }, 'max must be'],
  [{ min: 11 }, 'min must not exceed max, which is 10'],
  [{ min: 1, jobTimeout: '23h30m' }, 'at most 23h'],
  [{ labels: 'self-hosted, linux' }, 'labels must be a list'],
  [{ env: { 'A B': 'c' } }, 'env must be'],
])('refuses a set with %j', (change, message) => {
  expect(() => parseRunners(JSON.stringify({ big: { ...set, ...change } }))).toThrow(message)
})

it('refuses two sets that would share a session', () => {
  expect(() => parseRunners(JSON.stringify({ big: set, 'ci/big': set }))).toThrow('the same name')
})

it.each(['Skip cleanup', 'keep', 'DO NOT DELETE', `a\0b\u001B${'😀'.repeat(200)}`, ''])(
  'makes %j a valid label that protects nothing',
  (name) => {
    const labels = jobLabels({ ownerName: 'acme', repositoryName: 'no-cleanup', jobDisplayName: name })
    expect([keepLabel(checkUserLabels(labels)), labels.job]).toEqual([null, expect.stringMatching(/^\P{C}+$/u)])
  },
)

it('measures the pick-up only if GitHub gave both times', () => {
  const runnerAssignTime = '2030-01-01T00:00:30Z'
  const times = ['2030-01-01T00:00:00Z', '0001-01-01T00:00:00Z', undefined]
  expect(times.map((scaleSetAssignTime) => pickupSeconds({ scaleSetAssignTime, runnerAssignTime }))).toEqual([30, null, null])
})

it("keeps a crash's cause and drops its stack", () => {
  const frames = Array.from({ length: 20 }, (_, index) => `   at System.Globalization.Frame${index}()`)
  const output = ['Process terminated. No valid ICU package.', ...frames, 'Exiting with unknown error code: 134', 'Exiting runner...']
  expect(condense(output.join('\n'))).toBe('Process terminated. No valid ICU package.')
})
