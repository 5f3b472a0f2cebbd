import { describe, expect, it } from 'vitest'
import { compareNeighbour, neighbourOf } from '../../../../src/swarm/model/sweep/neighbours.ts'
import { volumesLeftBehind } from '../../../../src/swarm/model/sweep/renamed.ts'

describe('a neighbour', () => {
  const graceMs = 900_000
  /** @param text `ID:STATE` of each task, with `:IMAGE` if it has another template */
  const service = (text: string) => ({
    live: { ID: 's', Spec: { Name: 'api' } },
    tasks: text.split(' ').map((one) => {
      const [id, state, image] = one.split(':')
      return { id, state, spec: { image }, slot: 1, desiredState: ['failed', 'complete'].includes(state) ? 'shutdown' : 'running' }
    }),
  })
  const recorded = (more = {}) =>
    neighbourOf({ ...service('o:failed a:running'), declared: {}, role: 'unknown', ...more }, { now: 0, graceMs })

  it.each([
    ['runs on', ['o:failed a:running'], ['up']],
    ['recovers', ['a:failed b:starting', 'a:failed b:running', 'a:failed b:running'], ['recovering', 'recovering', 'up']],
    ['never starts again', Array(3).fill('a:failed b:starting'), ['recovering', 'recovering', 'broken']],
    ['exits with status 0', ['a:complete'], ['broken']],
    ['keeps ending', ['a:complete b:running', 'b:complete c:running'], ['recovering', 'broken']],
    ['gets a bad commit and its revert', Array(3).fill('b:failed:bad c:failed:bad d:running'), ['recovering', 'recovering', 'up']],
    ['keeps ending without a task history', ['b:running', 'c:running'], ['recovering', 'broken']],
  ])('that %s is classified minute by minute', (_, moments, states) => {
    let neighbour = recorded()
    const seen = moments.map((tasks, minute) => {
      const compared = compareNeighbour(neighbour, service(tasks), { now: minute * 60_000, graceMs })
      neighbour = compared.neighbour
      return compared.state
    })
    expect(seen).toEqual(states)
  })

  it.each([
    { role: 'task' },
    { declared: { Mode: { Replicated: { Replicas: 0 } } } },
    { declared: { Labels: { 'swarm.cronjob.enable': 'true' } } },
    { declared: { TaskTemplate: { RestartPolicy: { Delay: 3600e9 } } } },
    { history: { failure: { at: -1000 } } },
  ])('is exempt with %j', (more) => {
    expect(recorded(more)).toBeNull()
  })
})

const mounting = (Image, Source, Target = '/data') => ({ ContainerSpec: { Image, Mounts: [{ Type: 'volume', Source, Target }] } })

it.each([
  [['docker.io/library/postgres:18@sha256:ab', 'new_data', '/other'], ['old_data']],
  [['postgres', 'explicit'], ['old_data']],
  [['postgres', 'explicit', '/other'], []],
  [['postgres', 'new_logs'], []],
  [['postgres', 'old_data'], []],
  [['redis:17', 'new_data'], []],
])('a release that mounts %j leaves %j behind', (mount, left) => {
  const old = { release: 'old', services: [{ TaskTemplate: mounting('postgres:17', 'old_data') }] }
  expect(volumesLeftBehind(old, { release: 'new', services: [{ TaskTemplate: mounting(...mount) }] })).toEqual(left)
})
