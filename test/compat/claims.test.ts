import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { openClaims } from '../../src/store/claims.ts'
import { current } from './build.ts'
import { jsonOf, runCommand } from './cli.ts'
import { setDirectClocks, startMs } from './clock.ts'
import { losses } from './compare.ts'
import { markInPlace, readJson, releases, restoreData } from './fixtures.ts'

const claimFiles = (data: string): string[] =>
  readdirSync(join(data, 'claims'))
    .filter((name) => name.endsWith('.json'))
    .map((name) => join(data, 'claims', name))

const lostClaims = (data: string): string[] =>
  losses(
    claimFiles(data).map((path): unknown => JSON.parse(readFileSync(path, 'utf8'))),
    openClaims(data).list().claims,
  )

describe.each(releases)('the claim files of release %s', (release) => {
  it.each(['direct', 'sqlite'])('are read with every field (%s)', async (name) => {
    const data = await restoreData(release, name)
    expect(claimFiles(data)).not.toHaveLength(0)
    expect(lostClaims(data)).toEqual([])
  })

  it('are reported as lost when one cannot be read', async () => {
    const data = await restoreData(release, 'direct')
    const [path = ''] = claimFiles(data)
    writeFileSync(path, readFileSync(path, 'utf8').replace('"revision"', '"renamed"'))
    expect(lostClaims(data)).not.toEqual([])
  })

  it('let direct mode renew, clean up and delete their machines', async () => {
    const data = await restoreData(release, 'direct')
    setDirectClocks(data, startMs + 3_600_000)
    await markInPlace(join(data, 'direct/leasehold.db'))
    const run = <T>(line: string) => jsonOf<T>(runCommand(current, `${line} --json`, { LEASEHOLD_DATA: data, LEASEHOLD_URL: 'none' }))
    for (const [line, output] of Object.entries(readJson<object>(release, 'direct/reads.json')))
      expect(losses(output, await run(line.replace(/^claims/, 'admin claims')), line)).toEqual([])

    await run('heartbeat active')
    await run('cleanup --provider simulated')
    expect(openClaims(data).list().claims).toMatchObject([{ slug: 'active' }])
    expect(await run('admin simulate list')).not.toEqual([])
    await run('stop active')
    expect([claimFiles(data), await run('admin simulate list')]).toEqual([[], []])
    await run('admin audit verify')
  })
})
