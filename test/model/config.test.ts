import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { resolveConfig, settingNames, shownValue, type ConfigSources, type Settings } from '../../src/model/settings/config.ts'

const sources = (changes: Partial<ConfigSources> = {}): ConfigSources => ({
  flags: {},
  environment: {},
  file: null,
  home: '/home/ada',
  absolute: (path, from) => (path.startsWith('/') ? path : `/${from}/${path}`),
  ...changes,
})
const resolve = (changes: Partial<ConfigSources> = {}): Settings => {
  const result = resolveConfig(sources(changes))
  if (!result.ok) throw new Error(result.problem)
  return result.settings
}
const problem = (changes: Partial<ConfigSources>): string => {
  const result = resolveConfig(sources(changes))
  if (result.ok) throw new Error('was accepted')
  return result.problem
}
const file = (key: string, value: unknown, line = 1) => ({ path: '/etc/leasehold.yml', entries: [{ key, value, line }] })

describe('settings', () => {
  it('have defaults, with the origin "default"', () => {
    const settings = resolve()
    expect(settings.port).toEqual({ value: 7400, origin: 'default' })
    expect(settings.host.value).toBe('127.0.0.1')
    expect(settings.url.value).toBeNull()
    expect(settings.data.value).toBe('/home/ada/.local/state/leasehold')
  })

  it('put the data folder under XDG_STATE_HOME, unless that is relative', () => {
    expect(resolve({ environment: { XDG_STATE_HOME: '/state/' } }).data.value).toBe('/state/leasehold')
    expect(resolve({ environment: { XDG_STATE_HOME: 'state' } }).data.value).toBe('/home/ada/.local/state/leasehold')
  })

  it('prefer flags to the environment, the environment to the file, the file to the default, and report the origin', () => {
    const environment = { LEASEHOLD_PORT: '2' }
    expect(resolve({ flags: { port: '1' }, environment, file: file('port', 3, 9) }).port).toEqual({
      value: 1,
      from: 'flag',
      origin: 'flag --port',
    })
    expect(resolve({ environment, file: file('port', 3, 9) }).port).toEqual({
      value: 2,
      from: 'environment',
      origin: 'environment LEASEHOLD_PORT',
    })
    expect(resolve({ file: file('port', 3, 9) }).port).toEqual({ value: 3, from: 'file', origin: 'file /etc/leasehold.yml:9' })
  })

  it('treat an empty environment variable as unset', () => {
    expect(resolve({ environment: { LEASEHOLD_PORT: '' } }).port.origin).toBe('default')
  })

  it('use the default for a key without a value', () => {
    expect(resolve({ file: file('port', null) }).port).toEqual({ value: 7400, origin: 'default' })
  })

  it('refuse an unknown key and a bad value with file and line', () => {
    expect(problem({ file: file('prot', 1, 4) })).toMatch(/^\/etc\/leasehold\.yml:4: unknown key "prot"; did you mean "port"\?$/)
    expect(problem({ file: file('port', 'x', 4) })).toMatch(/^\/etc\/leasehold\.yml:4: port must be a port number/)
    expect(problem({ file: file('port', { a: 1 }, 4) })).toContain(':4: port must be a single scalar')
    expect(problem({ file: file('constructor', 1, 4) })).toContain('unknown key')
  })

  it('refuse a bad value in the file even if a flag overrides it', () => {
    expect(problem({ flags: { port: '1' }, file: file('port', 'x', 4) })).toContain('/etc/leasehold.yml:4')
  })

  it.each(['70000', '-1', '1.5', '0x10', '1 1', 'port'])('refuse port %j', (port) => {
    expect(problem({ environment: { LEASEHOLD_PORT: port } })).toContain('environment LEASEHOLD_PORT: port must be')
  })

  it.each(['ftp://x', 'localhost:7400', 'http://me:secret@x', 'http://x/?a=1', ''])('refuse url %j', (url) => {
    expect(problem({ flags: { url } })).toContain('flag --url: url must')
  })

  it('accept "none" for no coordinator, and drop the trailing slash of an address', () => {
    expect(resolve({ environment: { LEASEHOLD_URL: 'none' } }).url.value).toBe('none')
    expect(resolve({ environment: { LEASEHOLD_URL: 'http://x:1/lease/' } }).url.value).toBe('http://x:1/lease')
  })

  it('make paths absolute against the folder of their source', () => {
    expect(resolve({ flags: { data: 'd' } }).data.value).toBe('/flag/d')
    expect(resolve({ file: file('data', 'd') }).data.value).toBe('/file/d')
  })

  it('never show a secret, neither as a value nor in an error', () => {
    expect(shownValue('token', 'canary')).toBe('***')
    expect(shownValue('databaseUrl', 'postgres://u:canary@h/db')).toBe('postgres://u:***@h/db')
    expect(shownValue('databaseUrl', 'postgres://h/db?password=canary')).not.toContain('canary')
    expect(problem({ environment: { LEASEHOLD_TOKEN: 'canary with space' } })).not.toContain('canary')
    expect(problem({ environment: { LEASEHOLD_DATABASE_URL: 'mysql://u:canary@h' } })).not.toContain('canary')
    expect(problem({ file: file('databaseUrl', 'mysql://u:canary@h') })).not.toContain('canary')
    expect(problem({ environment: { LEASEHOLD_URL: 'http://u:canary@h' } })).not.toContain('canary')
  })

  it('always give every setting an origin, or report a problem', () => {
    fc.assert(
      fc.property(fc.dictionary(fc.constantFrom('LEASEHOLD_PORT', 'LEASEHOLD_URL', 'LEASEHOLD_LOG_LEVEL'), fc.string()), (environment) => {
        const result = resolveConfig(sources({ environment }))
        if (result.ok) for (const name of settingNames) expect(result.settings[name].origin).toMatch(/^(default|environment LEASEHOLD_)/)
        else expect(result.problem).toContain('environment LEASEHOLD_')
      }),
    )
  })
})

describe('the settings of applications', () => {
  it('come from the file, the environment and flags like all others, and paths are relative to where they were set', () => {
    const environment = { LEASEHOLD_APPSET_REPO: 'https://git.example.org/ops', LEASEHOLD_CONTROLLER_ID: 'prod' }
    const settings = resolve({ environment, flags: { appsetIntervalSeconds: '5m' }, file: file('appsetFile', 'apps.yaml', 3) })
    expect(settings.appsetFile).toEqual({ value: '/file/apps.yaml', from: 'file', origin: 'file /etc/leasehold.yml:3' })
    expect(settings.appsetRepo.value).toBe('https://git.example.org/ops')
    expect(settings.controllerId).toEqual({ value: 'prod', from: 'environment', origin: 'environment LEASEHOLD_CONTROLLER_ID' })
    expect(settings.appsetIntervalSeconds).toEqual({ value: 300, from: 'flag', origin: 'flag --appset-interval' })
    expect(resolve().controllerId.value).toBe('default')
  })

  it('accept a controller id of at most 40 characters that a Swarm can store', () => {
    expect(resolve({ flags: { controllerId: 'c'.repeat(40) } }).controllerId.value).toHaveLength(40)
    for (const id of ['c'.repeat(41), 'a/b', 'a:b', 'a b', 'ä', 'prod-'])
      expect(problem({ environment: { LEASEHOLD_CONTROLLER_ID: id } })).toMatch(
        /^environment LEASEHOLD_CONTROLLER_ID: controllerId is invalid: /,
      )
  })

  it('accept a mapping of Swarms in the file, but not under a scalar key', () => {
    const swarms = { west: 'ssh://ops@west' }
    expect(resolve({ file: file('swarms', swarms) }).swarms.value).toBe(JSON.stringify(swarms))
    expect(problem({ file: file('swarms', { west: 5 }, 7) })).toMatch(/^\/etc\/leasehold\.yml:7: swarms .*"west"/)
    expect(problem({ file: file('swarms', ['unix:///s'], 7) })).toContain('swarms must be a mapping')
  })

  it('refuse an interval that is invalid, or longer than a day', () => {
    for (const interval of ['0', '2d', 'often'])
      expect(problem({ flags: { appsetIntervalSeconds: interval } })).toContain('--appset-interval')
  })
})
