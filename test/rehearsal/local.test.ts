/** `backend test --full` with real `process` boxes. */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { startGateway } from '../support/gateway.ts'
import { computerAt, expectPass, newRoot, slow } from './world.ts'

it("passes the README's command, and inherits none of the user's coordinator settings", slow, async (context) => {
  const readme = readFileSync(join(import.meta.dirname, '../../README.md'), 'utf8')
  const words = /leasehold (backend test local[^`\n#]*)/.exec(readme)[1].trim().split(' ')
  const root = newRoot(context)
  const requests = []
  const { url } = await startGateway('', (request) => {
    requests.push(request)
    return { status: 200, body: {} }
  })
  const computer = computerAt(root, {
    LEASEHOLD_ORPHAN_CLEANUP_MODE: 'off',
    LEASEHOLD_DATABASE_URL: `${url.replace('http', 'postgres')}/real`,
    LEASEHOLD_APPSET_FILE: join(root, 'missing.yml'),
  })
  const settings = {
    backends: { other: { provider: 'simulated' } },
    fleets: { pool: { backend: 'other', size: 1 } },
    notifications: { hook: { type: 'webhook', url, secretEnv: 'HOME', events: ['lease.active'] } },
  }
  computer.write({ '../.config/leasehold/leasehold.yml': JSON.stringify(settings) })
  await computer.ok(['backend', 'list'])

  const startedAt = Date.now()
  const { status, out: output, err } = await computer.cli([...words, '--report', 'report.json'])
  expect(status, output + err).toBe(0)
  expectPass(output)
  const [, seconds, oldEnoughAt] = /until the orphan is (\d+)s old, at about (\S+)/.exec(err)
  expect(Date.parse(oldEnoughAt)).toBeGreaterThan(startedAt + seconds * 1000)
  expect(output).toContain(/prints `(Backend .*?)`/.exec(readme)[1])
  expect([computer.rehearsals(), requests, ['simulated.db', 'admin.token'].filter((name) => existsSync(join(root, name)))]).toEqual([
    [],
    [],
    [],
  ])
  expect(JSON.parse(readFileSync(join(computer.folder, 'report.json'), 'utf8'))).toMatchObject({
    provider: 'process',
    mode: 'full',
    passed: true,
  })
})
