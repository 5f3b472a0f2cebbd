import { describe, expect, it } from 'vitest'
import { parseSwarms } from '../../../src/model/swarm/swarm-settings.ts'

const read = (text: string) => {
  const result = parseSwarms(text)
  if (!result.ok) throw new Error(result.problem)
  return result.swarms
}
const problem = (text: string): string => {
  const result = parseSwarms(text)
  if (result.ok) throw new Error('was accepted')
  return result.problem
}
const tls = { host: 'tcp://east:2376', tlsCa: '/ca', tlsCert: '/cert', tlsKey: '/key' }

describe('the setting of Swarms', () => {
  it('accepts a single address as the default Swarm', () => {
    expect(read('unix:///var/run/docker.sock')).toEqual([{ name: '', address: { kind: 'unix', path: '/var/run/docker.sock' } }])
  })

  it('accepts several named Swarms, in a line or as a mapping', () => {
    const line = read('unix:///s, west=ssh://ops@west:2222')
    expect(line.map((one) => one.name)).toEqual(['', 'west'])
    expect(read(JSON.stringify({ '': 'unix:///s', west: 'ssh://ops@west:2222' }))).toEqual(line)
    expect(read(JSON.stringify({ west: { host: 'ssh://ops@west:2222', tlsCa: null } }))).toEqual(line.slice(1))
  })

  it('accepts an Engine over TCP only with its three TLS files', () => {
    expect(read(JSON.stringify({ east: tls }))).toEqual([
      { name: 'east', address: { kind: 'tcp', host: 'east', port: 2376, tls: { ca: '/ca', cert: '/cert', key: '/key' } } },
    ])
    expect(problem('tcp://east:2376')).toMatch(/without TLS.*tlsCa, tlsCert and tlsKey of a mapping in leasehold\.yml/)
    expect(problem(JSON.stringify({ east: { ...tls, tlsKey: null } }))).toContain(
      'only some of tlsCa, tlsCert and tlsKey for the Swarm "east"',
    )
    expect(problem(JSON.stringify({ east: { ...tls, tlsKey: 'key' } }))).toContain('absolute path')
  })

  it.each([
    ['', /lists no Swarm/],
    ['{}', /lists no Swarm/],
    ['{', /not valid JSON/],
    ['west', /'west' is not a valid .*unix/],
    ['west=', /invalid address for the Swarm "west"/],
    ['we st=unix:///s', /invalid name "we st"/],
    ['unix:///a,unix:///b', /unnamed Swarm twice/],
    ['west=unix:///a,west=unix:///b', /the Swarm "west" twice/],
    ['{"west": 5}', /"west" an address/],
    ['{"west": {}}', /no host for the Swarm "west"/],
    ['{"west": {"host": 5}}', /a host for the Swarm "west" that is not a string/],
    ['{"west": {"hosts": "unix:///s"}}', /the unknown key "hosts" for the Swarm "west"; valid keys: host, tlsCa/],
  ])('refuses %j and gives the fix', (text, message) => {
    expect(problem(text)).toMatch(message)
  })

  it('never repeats a password', () => {
    expect(problem('west=ssh://ops:hunter2@west')).not.toContain('hunter2')
    expect(problem('west=http://ops:hunter2@west')).not.toContain('hunter2')
  })
})
