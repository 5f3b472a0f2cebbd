/** Loads the fixtures of released versions. `generate.ts` writes them. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { onTestFinished } from 'vitest'
import { openStore } from '../../src/store/open.ts'
import { readLocation } from '../../src/store/location.ts'
import { current } from './build.ts'
import { openCoordinator, type Coordinator, type Request } from './coordinator.ts'
import { dialectOf, execute } from './sql.ts'
import type { SwarmStep } from './swarm.ts'

export interface RecordedCommand {
  line: string
  result: object
  exchanges: { request: Request; answer: object }[]
}

const root = join(import.meta.dirname, 'fixtures')
export const releases = readdirSync(root)
/** Only this release's commands, names, routes and requests are kept and checked. */
export const latestRelease = '54e1f971'
/** Releases that had cloud providers, prices and notifications. */
export const cloudReleases = releases.filter((release) => existsSync(join(root, release, 'sqlite/cloud.json')))
export const readText = (release: string, name: string): string => readFileSync(join(root, release, name), 'utf8')
export const readJson = <T>(release: string, name: string): T => JSON.parse(readText(release, name)) as T

/** Rebuilds a saved data folder, which is removed after the test. */
export const restoreData = async (release: string, name: string): Promise<string> => {
  const data = mkdtempSync(join(tmpdir(), 'leasehold-compat-'))
  onTestFinished(() => rmSync(data, { recursive: true, force: true }))
  for (const file of readdirSync(join(root, release, name, 'data'), { recursive: true, encoding: 'utf8' })) {
    if (!/\.(json|sql)$/.test(file)) continue
    const [path, text] = [join(data, file.replace(/\.sql$/, '')), readText(release, join(name, 'data', file))]
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    if (file.endsWith('.sql')) await execute(path, text)
    else writeFileSync(path, text, { mode: 0o600 })
  }
  return data
}

/** Loads the release's dump into an empty database, without migrating it. */
export const restoreDatabase = (release: string, target: string): Promise<void> =>
  execute(target, readText(release, `${dialectOf(target)}/database.sql`))

/** Makes a restored database look upgraded in place, not copied. The recorded location keeps the fields that the release wrote. */
export const markInPlace = async (target: string): Promise<void> => {
  const store = await openStore(target)
  try {
    const here = await store.read(readLocation)
    await store.write(async ({ db }) => {
      const { place } = await db.selectFrom('installation').select('place').executeTakeFirstOrThrow()
      const fields = Object.keys(JSON.parse(place as string) as object)
      await db
        .updateTable('installation')
        .set({ place: JSON.stringify(here, fields) })
        .execute()
    })
  } finally {
    await store.close()
  }
}

interface Upgrade {
  /** An empty database. Default: a SQLite file. */
  target?: string
  /** Runs on the restored database before the coordinator opens it. */
  prepare?: (target: string) => Promise<void>
}

/** Runs `body` with today's coordinator on the release's data. */
export const withUpgraded = async (release: string, options: Upgrade, body: (coordinator: Coordinator) => Promise<void>): Promise<void> => {
  const dialect = dialectOf(options.target ?? '')
  const data = await restoreData(release, dialect)
  const { target = join(data, 'leasehold.db'), prepare = markInPlace } = options
  await restoreDatabase(release, target)
  await prepare(target)
  const resources = cloudReleases.includes(release) ? readJson<object>(release, `${dialect}/cloud.json`) : {}
  const coordinator = await openCoordinator(current, data, target, readJson<SwarmStep[]>(release, `${dialect}/swarm.json`), resources)
  try {
    await body(coordinator)
  } finally {
    await coordinator.close()
  }
}
