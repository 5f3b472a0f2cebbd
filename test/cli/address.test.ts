/** Where the coordinator's address came from, and what `doctor` says if it is unreachable or the token is refused. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { DoctorCheck } from '../../src/model/wire/index.ts'
import { connect } from '../../src/leasing/session.ts'
import { resolveConfig } from '../../src/model/settings/config.ts'
import { startCoordinator, type FakeCoordinator } from './coordinator.ts'
import { sandbox, type Sandbox } from './run-cli.ts'

let coordinator: FakeCoordinator
let box: Sandbox
beforeEach(async () => {
  coordinator = await startCoordinator()
  box = sandbox(coordinator.url)
  mkdirSync(box.data, { recursive: true, mode: 0o700 })
  writeFileSync(join(box.data, 'admin.token'), 'admin-secret\n', { mode: 0o600 })
})
afterEach(async () => {
  box.remove()
  await coordinator.close()
})
const served = (): void => writeFileSync(join(box.data, 'serve.url'), `${coordinator.url}\n`)
const only = (variables: Record<string, string> = {}) => ({ environment: { LEASEHOLD_DATA: box.data, ...variables } })

describe('the address of the coordinator', () => {
  const origin = async (changes: ReturnType<typeof only>): Promise<unknown> =>
    (JSON.parse((await box.run(['admin', 'config', '--json'], changes)).out) as { name: string; origin: string }[]).find(
      ({ name }) => name === 'url',
    )?.origin

  it('names where it came from: serve.url of the data folder, else the setting of the port', async () => {
    expect(await origin(only())).toBe('port 7400, default')
    expect(await origin(only({ LEASEHOLD_PORT: '1' }))).toBe('port 1, environment LEASEHOLD_PORT')
    served()
    expect(await origin(only())).toBe(`file ${join(box.data, 'serve.url')}`)
    expect(await origin(only({ LEASEHOLD_PORT: '0' }))).toBe(`file ${join(box.data, 'serve.url')}`)
    expect(await origin(only({ LEASEHOLD_PORT: '1' }))).toBe('port 1, environment LEASEHOLD_PORT')
  })

  it('gets the admin token at its last address only once it has published that again', async () => {
    writeFileSync(join(box.data, 'serve.last'), `${coordinator.url}\n`)
    const resolved = resolveConfig({ flags: {}, environment: only().environment, file: null, home: '/h', absolute: (path) => path })
    const { client } = connect(resolved.settings, {})
    const sent = async () => {
      await client.get('/v1/leases').catch(() => {})
      return coordinator.seen.at(-1).authorization
    }
    expect(await sent()).toBeUndefined()
    served()
    expect(await sent()).toBe('Bearer admin-secret')
  })

  it('is shown with its source if it is unreachable', async () => {
    served()
    await coordinator.close()
    expect((await box.run(['list'], only())).err).toContain(`(from file ${join(box.data, 'serve.url')})`)
    expect((await box.run(['list'], only({ LEASEHOLD_PORT: '1' }))).err).toContain('(from port 1, environment LEASEHOLD_PORT)')
  })

  it('as https:// on a port that speaks plain http says so', async () => {
    const { status, err } = await box.run(['list', '--url', coordinator.url.replace('http:', 'https:')])
    expect([status, err]).toEqual([1, expect.stringContaining(`not TLS. Use ${coordinator.url}`)])
  })
})

describe('doctor', () => {
  const trouble = async (): Promise<DoctorCheck> => {
    const { status, out } = await box.run(['doctor', '--json'])
    expect(status).toBe(1)
    return (JSON.parse(out) as DoctorCheck[]).find(({ name }) => name === 'coordinator') as DoctorCheck
  }

  it.each([
    [401, /^the token may have expired or been revoked: set LEASEHOLD_TOKEN/],
    [403, /operator or admin role/],
    [500, /log/],
  ])('after HTTP %i, gives advice on that status and not on starting a coordinator', async (status, remedy) => {
    coordinator.override = () => ({ status, body: { error: 'x', message: 'no' } })
    const check = await trouble()
    expect(check.remedy).toMatch(remedy)
    expect(`${check.message} ${check.remedy}`).not.toContain('serve')
  })

  it('says once how to start a coordinator where none answers', async () => {
    await coordinator.close()
    const { message, remedy } = await trouble()
    expect(`${message} ${remedy}`.match(/leasehold serve/g)).toHaveLength(1)
    expect(remedy).toContain('leasehold serve')
  })

  it('gives no two checks names that differ by a hyphen', async () => {
    coordinator.override = () => ({
      status: 200,
      body: { checks: [{ name: 'coordinator data folder', level: 'ok', message: '', remedy: null }] },
    })
    const names = (JSON.parse((await box.run(['doctor', '--json'])).out) as DoctorCheck[]).map(({ name }) => name.replaceAll('-', ' '))
    expect(new Set(names).size).toBe(names.length)
    expect(names).toContain('local data folder')
  })
})
