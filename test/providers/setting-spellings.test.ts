import { expect, it } from 'vitest'
import { readSettings } from '../../src/providers/cloud/settings.ts'
import { parseDockerConfig } from '../../src/providers/docker/config.ts'
import { parseProcessConfig } from '../../src/providers/process/config.ts'
import { parseSimulatedConfig } from '../../src/providers/simulated/config.ts'

it('reads quoted numbers, and words in any letter case, but keeps text as it is written', () => {
  const docker = { shmMb: '2048', proxies: 'None', network: 'Internal', cpus: '0.5', image: 'No' }
  expect(parseDockerConfig(docker, {})).toMatchObject({ shmMb: 2048, proxies: 'none', network: 'internal', cpus: 0.5, image: 'No' })
  expect(parseProcessConfig({ mode: 'Session', graceSeconds: '2' }, {})).toEqual({ mode: 'session', graceSeconds: 2 })
  expect(parseSimulatedConfig({ pageSize: '5', group: 'Machine' }, '/data')).toMatchObject({ pageSize: 5, group: 'machine' })
  const read = readSettings('cloud', { size: '30', spot: 'Yes', ownerTag: 'off', login: 'Inherit' })
  const values = [read.integer('size', 1, 99), read.flag('spot'), read.flag('ownerTag'), read.word('login', ['off', 'inherit'])]
  expect(values).toEqual([30, true, false, 'inherit'])
})

it('refuses a value that does not fit its type', () => {
  expect(() => parseDockerConfig({ shmMb: '2 GB' }, {})).toThrow('shmMb must be a number')
  expect(() => parseDockerConfig({ shmMb: ['2048'] }, {})).toThrow('shmMb must be a number')
  expect(() => readSettings('cloud', { spot: 'maybe' }).flag('spot')).toThrow('spot must be true or false')
})
