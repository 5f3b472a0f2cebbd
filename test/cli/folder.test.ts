/** Files and folders that change under a running program: the current folder is deleted, or another replica writes `serve.url`. */
import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { cleanEnvironment, executable, freePort, killCoordinators, leasehold, startCoordinator } from '../support/coordinator.ts'
import { until } from '../support/until.ts'

let data: string
beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'leasehold-folder-'))
})
afterEach(async () => {
  await killCoordinators()
  rmSync(data, { recursive: true, force: true })
})

describe('in a folder that was deleted', () => {
  const inDeleted = (...words: string[]): Promise<{ status: number; err: string }> =>
    new Promise((resolve) => {
      const script = 'mkdir "$1" && cd "$1" && rmdir "$1" && shift && exec "$@"'
      const argv = ['-c', script, 'sh', join(data, 'gone'), executable, ...words]
      execFile('sh', argv, { env: cleanEnvironment({ LEASEHOLD_DATA: data }) }, (error, _out, err) =>
        resolve({ status: typeof error?.code === 'number' ? error.code : 0, err }),
      )
    })

  it.each([
    [['run', '--', 'true'], 125],
    [['list'], 1],
    [['stop', 'x'], 1],
  ] as const)('%j says so, is exit %i, and shows no stack', async (words, exit) => {
    const { status, err } = await inDeleted(...words)
    expect(status).toBe(exit)
    expect(err).toContain('leasehold: the working directory')
    expect(err).not.toMatch(/^ +at |uv_cwd/m)
  })

  it('help is still given', async () => {
    expect((await inDeleted('run', '--help')).status).toBe(0)
  })
})

describe('a coordinator whose database fails in the middle of its start', () => {
  it('ends, so that its supervisor starts it again', async () => {
    const port = await freePort()
    await (await startCoordinator({ data, port })).stop()
    const database = new DatabaseSync(join(data, 'leasehold.db'))
    database.exec('alter table instances rename column fleet to broken')
    database.close()
    const ran = await leasehold(['serve'], { env: { LEASEHOLD_DATA: data, LEASEHOLD_PORT: String(port) }, cwd: data })
    expect(ran).toMatchObject({ status: 1, stderr: expect.stringContaining('no such column') })
  })
})

describe('serve.url', () => {
  it("is removed with the coordinator that wrote it; another replica's stays", async () => {
    const file = join(data, 'serve.url')
    const first = await startCoordinator({ data, port: await freePort() })
    expect(readFileSync(file, 'utf8')).toBe(`${first.url}\n`)
    await first.stop()
    expect(existsSync(file)).toBe(false)
    const second = await startCoordinator({ data, port: await freePort() })
    writeFileSync(file, 'http://127.0.0.1:1\n')
    await second.stop()
    expect(readFileSync(file, 'utf8')).toBe('http://127.0.0.1:1\n')
  })

  it('leads to the last address of a stopped coordinator, and to the dashboard of a running one', async () => {
    const place = { env: { LEASEHOLD_DATA: data }, cwd: data }
    const coordinator = await startCoordinator({ data, port: await freePort() })
    expect(coordinator.log()).toContain(`leasehold dashboard --data '${data}'`)
    expect((await leasehold(['dashboard', '--no-open'], place)).stdout).toContain(coordinator.url)
    await coordinator.stop()
    const { stdout } = await leasehold(['admin', 'config'], place)
    expect(stdout).toContain(coordinator.url)
    expect(stdout).toContain(join(data, 'serve.last'))
  })

  it('names a coordinator that still runs once another has withdrawn its own', async () => {
    const file = join(data, 'serve.url')
    const staying = await startCoordinator({ data, port: await freePort() })
    rmSync(file)
    await until(() => existsSync(file) && readFileSync(file, 'utf8') === `${staying.url}\n`, 'its address stands there again')
    await staying.stop()
    expect(existsSync(file)).toBe(false)
  })
})
