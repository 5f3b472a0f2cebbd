/** `node test/compat/generate.ts COMMIT` runs that commit's code and saves what it produces in `fixtures/COMMIT`. Needs PostgreSQL and Docker. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { unpackBefore } from '../chaos/before.ts'
import { startPostgres } from '../support/services/postgres.ts'
import { loadBuild, type Build } from './build.ts'
import { jsonOf, runCommand } from './cli.ts'
import { setDirectClocks, startMs } from './clock.ts'
import { outline, outlineOutput, withoutProse } from './compare.ts'
import { openCoordinator, type Coordinator } from './coordinator.ts'
import type { RecordedCommand } from './fixtures.ts'
import { anonymize, scrub, useDummies } from './generate/dummies.ts'
import { dumpPostgres, dumpSqlite } from './generate/dump.ts'
import { leavePrivateFolder } from './generate/private-folder.ts'
import { commands, populate, reads } from './generate/scenario.ts'
import type { Document } from './openapi.ts'
import { commandsOf, namesIn } from './surface.ts'

const files = new Map<string, string>()

/** JSON with each value at `depth` on one line. */
const format = (value: unknown, depth: number): string => {
  if (depth === 0 || typeof value !== 'object' || value === null) return JSON.stringify(value)
  if (Array.isArray(value)) return `[\n${value.map((one) => format(one, depth - 1)).join(',\n')}\n]`
  return `{\n${Object.entries(value)
    .map(([key, one]) => `${JSON.stringify(key)}: ${format(one, depth - 1)}`)
    .join(',\n')}\n}`
}
const saveJson = (name: string, value: unknown, depth = 1): void => void files.set(name, `${format(value, depth)}\n`)

/** Saves the claim files and simulated clouds of a data folder under `name/data`. */
const saveData = (name: string, data: string): void => {
  for (const file of readdirSync(data, { recursive: true, encoding: 'utf8' })) {
    if (name !== 'postgresql' && /^claims\/.*\.json$/.test(file)) files.set(`${name}/data/${file}`, readFileSync(join(data, file), 'utf8'))
    if (/^(?!leasehold)\w+\.db$/.test(file)) files.set(`${name}/data/${file}.sql`, dumpSqlite(join(data, file), 'delete from clock'))
  }
}

const recordCommands = async (coordinator: Coordinator): Promise<RecordedCommand[]> => {
  const lines = await commands(coordinator)
  await coordinator.start()
  await coordinator.reconcile()
  const recorded: RecordedCommand[] = []
  for (const line of lines) {
    coordinator.exchanges.length = 0
    const { exit, stdout } = await coordinator.cli(line)
    const exchanges = coordinator.exchanges.map(({ request: { method, url, headers, body }, status, payload }) => {
      const { authorization: _token, host: _host, connection: _connection, 'content-length': _length, ...own } = headers
      const request = { method, url, headers: own, ...(body !== undefined && { body: JSON.stringify(body) }) }
      return { request, answer: { status, ...outline(JSON.parse(payload || '{}')) } }
    })
    recorded.push({ line, result: { exit, ...outlineOutput(stdout) }, exchanges })
  }
  return recorded
}

const saveApi = async ({ get }: Coordinator): Promise<void> => {
  const { paths, components } = await get<Document>('/openapi.json')
  const unused = new Set(['description', 'summary', 'title', 'tags', 'operationId', 'pattern', 'format'])
  // A schema of a field that has one of these names is an object, and is kept.
  const drop = (key: string, value: unknown) => (unused.has(key) && (typeof value === 'string' || Array.isArray(value)) ? undefined : value)
  const schemas = JSON.parse(JSON.stringify(components.schemas, drop)) as unknown
  files.set(
    'openapi.json',
    `{"paths": ${format(JSON.parse(JSON.stringify(paths, drop)), 2)},\n"components": {"schemas": ${format(schemas, 1)}}}\n`,
  )
}

const saveCoordinator = async (build: Build, data: string, postgresUrl?: string): Promise<void> => {
  const [name, target] = postgresUrl ? ['postgresql', postgresUrl] : ['sqlite', join(data, 'leasehold.db')]
  const writer = await openCoordinator(build, data, target)
  try {
    await writer.start()
    await populate(writer, data)
  } finally {
    await writer.close()
  }
  const history = writer.swarm.steps
  saveJson(`${name}/swarm.json`, history)
  saveJson(`${name}/cloud.json`, writer.cloud.resources(), 2)
  saveData(name, data)
  files.set(`${name}/database.sql`, (postgresUrl ? dumpPostgres : dumpSqlite)(target, anonymize))

  const reader = await openCoordinator(build, data, target, history, writer.cloud.resources())
  try {
    const answers: Record<string, unknown> = {}
    for (const url of reads) answers[url] = withoutProse(await reader.get(url))
    saveJson(`${name}/reads.json`, answers, 3)
    if (postgresUrl) return
    await saveApi(reader)
    saveJson('requests.json', await recordCommands(reader))
  } finally {
    await reader.close()
  }
}

const saveDirect = async (build: Build, data: string): Promise<void> => {
  const run = (line: string) => jsonOf(runCommand(build, `${line} --json`, { LEASEHOLD_DATA: data, LEASEHOLD_URL: 'none' }))
  await run('backend add sim --provider simulated --set locations=["sim-a"] --default')
  setDirectClocks(data, startMs)
  await run('warmup --slug active --ttl 12h --idle 6h --label team=web')
  await run('warmup --slug expired --ttl 1m')
  const claims = await run('admin claims list')
  saveJson(
    'direct/reads.json',
    withoutProse({ 'admin claims list': claims, 'admin claims show active': await run('admin claims show active') }),
  )
  saveData('direct', data)
  files.set('direct/data/direct/leasehold.db.sql', dumpSqlite(join(data, 'direct/leasehold.db'), anonymize))
}

const [commit] = process.argv.slice(2)
if (commit === undefined || !/^[0-9a-f]{7,40}$/.test(commit)) throw new Error('usage: node test/compat/generate.ts COMMIT')
const postgres = await startPostgres()
try {
  const unpacked = unpackBefore({ kind: 'found', commit, what: commit })
  try {
    useDummies()
    const build = await loadBuild(resolve(unpacked.program, '../..'))
    const folder = () => mkdtempSync(join(build.root, 'data-'))
    saveJson('names.json', await namesIn(build), 2)
    saveJson('commands.json', await commandsOf(build))
    await saveCoordinator(build, folder())
    await saveCoordinator(build, folder(), postgres.url)
    await saveDirect(build, folder())
    for (const [name, text] of await leavePrivateFolder(unpacked.program, folder())) files.set(`private/${name}`, text)
  } finally {
    unpacked.remove()
  }
} finally {
  await postgres.stop()
}

const output = join(import.meta.dirname, 'fixtures', commit)
const scrubbed = [...files].map(([name, text]) => [join(output, name), scrub(text)] as const)
rmSync(output, { recursive: true, force: true })
for (const [path, text] of scrubbed) {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}
