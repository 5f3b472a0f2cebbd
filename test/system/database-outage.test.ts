import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, inject, it, onTestFinished } from 'vitest'
import { freePort, killCoordinators, leasehold, startCoordinator } from '../support/coordinator.ts'
import { scratchFolder } from '../support/git.ts'
import { startPostgres } from '../support/services/postgres.ts'
import { serviceOr } from '../support/services/skip.ts'
import { until } from '../support/until.ts'

serviceOr(
  'PostgreSQL',
  inject('postgres').url !== null,
  'apt-get install postgresql',
)('a PostgreSQL outage', () => {
  it('that is longer than the idle timeout does not end a running command', async () => {
    const server = await startPostgres()
    const { folder, remove } = scratchFolder()
    onTestFinished(async () => {
      await killCoordinators()
      await server.stop()
      remove()
    })
    await startCoordinator({ data: folder, port: await freePort(), databaseUrl: server.url })
    const script = 'touch started; until [ -e back ]; do sleep 0.1; done; sleep 3'
    const running = leasehold(['run', '--idle', '6s', '--', 'sh', '-c', script], { env: { LEASEHOLD_DATA: folder }, cwd: folder })
    await until(() => existsSync(join(folder, 'started')), 'the command has started')
    await server.restart('fast', 'sleep 8')
    writeFileSync(join(folder, 'back'), '')
    expect(await running).toMatchObject({ status: 0, stderr: expect.stringMatching(/heartbeat failed.*database_unavailable/) })
  })
})
