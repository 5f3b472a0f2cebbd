/** How a coordinator opens, starts and closes applications, and the local resources that they use. */
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { openPrune, startPrune, type ServedPrune } from '../../src/cli/serve/swarm.ts'
import { CliError, exitCodes } from '../../src/cli/support/errors.ts'
import { silentLog } from '../../src/engine/context.ts'
import { installationOf } from '../../src/engine/installation/index.ts'
import type { PruneSettings } from '../../src/swarm/loop/options.ts'
import type { Store } from '../../src/store/store.ts'
import { filesOf, pruneScratch, type Scratch } from '../support/prune-world.ts'
import { eachStore } from '../support/stores.ts'
import { noPruning } from '../../src/swarm/sweep/context.ts'

const secretLine = 'http://me:hunter2@git.example.org'

/** Runs due work to completion, and returns the result. */
const round = async ({ prune }: ServedPrune): Promise<void> => {
  await prune.tick()
  await prune.settled()
  await prune.tick()
}

eachStore('applications of a coordinator', (open, database) => {
  let scratch: Scratch
  let data: string
  const served: ServedPrune[] = []
  beforeEach(() => {
    scratch = pruneScratch()
    data = join(scratch.folder, 'data')
    mkdirSync(data)
    scratch.appSet()
  })
  afterEach(async () => {
    for (const one of served.splice(0)) await one.close(0).catch(() => {})
    scratch.remove()
  })

  const opened = async (store: Store, changed: Partial<PruneSettings> = {}, replicaId = 're_1'): Promise<ServedPrune> => {
    await installationOf(store)
    const settings: PruneSettings = {
      controllerId: 'default',
      appSet: { mode: 'file', path: scratch.appSetPath },
      intervalMs: null,
      swarms: [{ name: '', address: { kind: 'unix', path: join(scratch.folder, 'nobody.sock') } }],
      abandon: [],
      volumeJobImage: null,
      nodeEngines: [],
      credentialsFile: null,
      knownHostsFile: null,
      ageKeyFile: null,
      webhookSecretFile: null,
      pruning: noPruning,
      ...changed,
    }
    const one = await openPrune(settings, { store, log: silentLog, replicaId, limits: noPruning.limits }, data, process.env)
    served.push(one)
    return one
  }
  const refusal = async (promise: Promise<unknown>): Promise<CliError> => {
    const error: unknown = await promise.then(
      () => null,
      (thrown: unknown) => thrown,
    )
    if (error instanceof CliError) return error
    throw new Error(`was no refusal: ${String(error)}`)
  }
  /** The cache folders that exist. */
  const caches = (): string[] => readdirSync(join(data, 'git')).filter((name) => /^\d+$/.test(name))

  it('are refused with exit 2 if the credentials file is unreadable or invalid, naming the line but never its content', async () => {
    const store = await open()
    const file = join(scratch.folder, 'credentials')
    const gone = await refusal(opened(store, { credentialsFile: file }))
    expect(gone).toMatchObject({
      exitCode: exitCodes.usage,
      message: expect.stringMatching(/credentials: ENOENT/) as string,
    })
    writeFileSync(file, `https://me:hunter1@git.example.org\n${secretLine}\n`)
    const wrong = await refusal(opened(store, { credentialsFile: file }))
    expect(wrong).toMatchObject({ exitCode: exitCodes.usage, message: expect.stringMatching(/line 2: /) as string })
    expect(wrong.message).not.toMatch(/hunter/)
    // A refused start keeps no lock, so the first cache is free.
    writeFileSync(file, 'https://me:hunter1@git.example.org\n')
    await opened(store, { credentialsFile: file })
    expect(caches()).toEqual(['0'])
  })

  it('start with a Swarm that must not be contacted, and report why', async () => {
    const address = { kind: 'unix', path: join(scratch.folder, 'nobody.sock') } as const
    const one = await opened(await open(), { swarms: [{ name: '', address, refusal: 'DOCKER_HOST names another Engine' }] })
    await startPrune(one)
    await round(one)
    expect((await one.prune.service.swarms())[0].error).toContain('DOCKER_HOST names another Engine')
  })

  it('use an exclusive git cache folder, and leave its contents to the next process', async () => {
    const [first, second] = [await open(), await open()]
    const commit = scratch.repository('repo').commit({ 'applications.yaml': 'applications: []\n', ...filesOf('a') })
    const appSet = { mode: 'git', url: join(scratch.folder, 'repo'), revision: 'main', path: 'applications.yaml' } as const
    const one = await opened(first, { appSet })
    await startPrune(one)
    await round(one)
    expect((await one.prune.service.status()).appSet).toMatchObject({ commit, faults: [] })
    const fetched = readdirSync(join(data, 'git', '0'))
    expect(fetched).toHaveLength(1)
    await opened(second)
    expect(caches()).toEqual(['0', '1'])
    await one.close(0)
    await opened(first, { appSet }, 're_2')
    expect(caches()).toEqual(['0', '1'])
    expect(readdirSync(join(data, 'git', '0'))).toEqual(fetched)
  })

  it('do not start with an unreadable app set file, but one published to a folder may appear later', async () => {
    const store = await open()
    const path = join(scratch.folder, 'nowhere.yaml')
    const file = await opened(store, { appSet: { mode: 'file', path } })
    const error = await refusal(startPrune(file))
    expect(error).toMatchObject({
      exitCode: exitCodes.usage,
      message: expect.stringMatching(/^cannot read the app set: .*nowhere/) as string,
    })
    await file.close(0)
    const published = await opened(store, { appSet: { mode: 'folder', folder: scratch.folder, path: 'nowhere.yaml' }, intervalMs: 1 })
    await startPrune(published)
    await round(published)
    const { appSet } = await published.prune.service.status()
    expect(appSet).toMatchObject({ loadedAt: null, faults: [{ file: 'nowhere.yaml' }] })
    writeFileSync(path, 'applications: []\n')
    await expect
      .poll(
        async () => {
          await round(published)
          return (await published.prune.service.status()).appSet.loadedAt
        },
        { timeout: 20_000 },
      )
      .not.toBeNull()
  })

  it('use the configured Engine, and report why it is unreachable', async () => {
    const store = await open()
    const one = await opened(store)
    await startPrune(one)
    await round(one)
    expect(await one.prune.service.swarms()).toMatchObject([
      { name: '', clusterId: null, error: expect.stringMatching(/ENOENT/) as string },
    ])
  })

  it('on close hand over to another process at once, and release their folder even if the database closed first', async () => {
    const db = await database()
    const [first, second] = [await db.open(), await db.open()]
    const one = await opened(first)
    await startPrune(one)
    await one.prune.tick()
    const two = await opened(second, {}, 're_2')
    await startPrune(two)
    await two.prune.tick()
    expect([one.prune.isLeader(), two.prune.isLeader()]).toEqual([true, false])
    await one.close(1000)
    await two.prune.tick()
    expect([one.prune.isLeader(), two.prune.isLeader()]).toEqual([false, true])
    await two.prune.settled()
    await second.close()
    const end = await two.close(0).then(
      () => 'went well',
      () => 'failed',
    )
    expect(end).toBe('failed')
    expect(caches()).toEqual(['0', '1'])
    await opened(first, {}, 're_3')
    await opened(first, {}, 're_4')
    expect(caches()).toEqual(['0', '1'])
    expect(existsSync(join(data, 'git', '2.lock'))).toBe(false)
  })
})
