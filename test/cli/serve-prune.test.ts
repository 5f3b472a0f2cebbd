/** Applications as a coordinator opens, starts and closes them, with what they take of its machine. */
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { openPrune, startPrune, type ServedPrune } from '../../src/cli/serve/prune.ts'
import { CliError, exitCodes } from '../../src/cli/support/errors.ts'
import { silentLog } from '../../src/engine/context.ts'
import { installationOf } from '../../src/engine/installation/index.ts'
import type { PruneSettings } from '../../src/prune/loop/options.ts'
import type { Store } from '../../src/store/store.ts'
import { filesOf, pruneScratch, type Scratch } from '../support/prune-world.ts'
import { eachStore } from '../support/stores.ts'
import { noPruning } from '../../src/prune/sweep/context.ts'

const secretLine = 'http://me:hunter2@git.example.org'

/** What is due is begun and let end, and what came of it is shown. */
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
  /** Of the folders of caches, those that somebody made. */
  const caches = (): string[] => readdirSync(join(data, 'git')).filter((name) => /^\d+$/.test(name))

  it('are refused with exit 2 over a file of credentials that can’t be read, or is wrong, by its line and never by what stands there (secrets)', async () => {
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
    // Whoever was refused keeps nothing: the first cache is free.
    writeFileSync(file, 'https://me:hunter1@git.example.org\n')
    await opened(store, { credentialsFile: file })
    expect(caches()).toEqual(['0'])
  })

  it('have a folder of git caches that no other process has, and leave it with what is in it to the next (prune 2.6)', async () => {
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

  it('do not start where the app set is a file that can’t be read; one that is published to a folder may come later (prune 2.1)', async () => {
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

  it('ask the Engine whose address is set, and say of one that does not answer why', async () => {
    const store = await open()
    const one = await opened(store)
    await startPrune(one)
    await round(one)
    expect(await one.prune.service.swarms()).toMatchObject([
      { name: '', clusterId: null, error: expect.stringMatching(/ENOENT/) as string },
    ])
  })

  it('closed, leave the work to another process at once, and their folder also where the database is gone before them', async () => {
    const db = await database()
    const [first, second] = [await db.open(), await db.open()]
    const one = await opened(first)
    await startPrune(one)
    await one.prune.tick()
    const two = await opened(second, {}, 're_2')
    await startPrune(two)
    await two.prune.tick()
    expect([one.prune.holds(), two.prune.holds()]).toEqual([true, false])
    await one.close(1000)
    await two.prune.tick()
    expect([one.prune.holds(), two.prune.holds()]).toEqual([false, true])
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
