import { execFile } from 'node:child_process'
import { copyFileSync, cpSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { readsClock } from './reads-clock.ts'
import { hasRules } from '../../scripts/lint/import-rules.ts'

const root = join(import.meta.dirname, '..', '..')

describe('the rooms', () => {
  const files = globSync('src/**/*.ts', { cwd: root })
  const read = (file: string): string => readFileSync(join(root, file), 'utf8')

  it('each have import rules', () => {
    const folders = new Set(files.flatMap((file) => /^src\/([^/]+)\//.exec(file)?.[1] ?? []))
    expect([...folders, 'unlisted'].filter((folder) => !hasRules(folder))).toEqual(['unlisted'])
  })

  it('leave the time to the caller inside the model (I4)', () => {
    const wrong = files.filter((file) => /^src\/(swarm\/)?model\//.test(file) && readsClock(file, read(file)))
    expect(wrong).toEqual([])
  })

  it('would not hide a clock in any form of the syntax', () => {
    expect(readsClock('x.ts', 'const a = new Date()')).toBe(true)
    expect(readsClock('x.ts', 'const a = Date()')).toBe(true)
    expect(readsClock('x.ts', 'const a = new Date(now)')).toBe(false)
  })
})

/** A folder of `src`, an import that it may have, and one that it may not. */
const samples = [
  ['lib', './x.ts', '../model/x.ts'],
  ['unlisted', './x.ts', '../lib/x.ts'],
  ['model/deep', '../swarm/x.ts', '../../swarm/model/x.ts'],
  ['model', '../lib/x.ts', 'node:fs'],
  ['api', 'typebox/value', '../client/x.ts'],
  ['store', 'kysely', 'typebox/value'],
  ['engine', '../providers/contract.ts', '../providers/process/contract.ts'],
  ['engine/fleet', '../provision/x.ts', '../sweep/x.ts'],
  ['engine/sweep', '../record.ts', '../engine.ts'],
  ['engine/unlisted', '../../lib/x.ts', '../record.ts'],
  ['swarm', '../engine/x.ts', '../providers/docker/x.ts'],
  ['swarm/model', '../../model/x.ts', '../loop/x.ts'],
  ['swarm/model', './x.ts', '../../store/x.ts'],
  ['swarm/model', '../../lib/x.ts', 'node:fs'],
  ['engine', '../model/swarm/x.ts', '../swarm/model/x.ts'],
  ['leasing', '../lib/yaml/x.ts', '../swarm/x.ts'],
  ['api', '../swarm/x.ts', '../box/x.ts'],
  ['providers/process', '../cloud/x.ts', '../docker/x.ts'],
  ['box', '../providers/process/enter.ts', '../providers/process/remove.ts'],
  ['box', '../client/x.ts', '../leasing/x.ts'],
  ['leasing', '../box/x.ts', '../engine/x.ts'],
  ['leasing/direct', '../../engine/x.ts', '../../cli/x.ts'],
  ['library', '../leasing/x.ts', '../cli/x.ts'],
  ['cli', 'commander', 'fastify'],
  ['cli', '../leasing/x.ts', '../api/x.ts'],
  ['cli/serve', '../../api/x.ts', '../../main.ts'],
]
const forms = ['import X', 'import type { A } from X', 'export * from X', 'await import(X)', 'export type A = import(X).A']

describe('the linter', () => {
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-lint-'))
  const findings = new Map<string, string[]>()
  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  const write = (file: string, text: string): void => {
    mkdirSync(dirname(join(folder, file)), { recursive: true })
    writeFileSync(join(folder, file), text)
  }

  const impure = ['Date.now()', 'Math.random()', 'process.pid', 'performance.now()', 'globalThis.Date', 'fetch("/")']

  beforeAll(async () => {
    copyFileSync(join(root, '.oxlintrc.json'), join(folder, '.oxlintrc.json'))
    cpSync(join(root, 'scripts/lint'), join(folder, 'scripts/lint'), { recursive: true })
    write('src/lib/comma.ts', 'export const a = (f) => (f(), 1)\n')
    write('src/lib/assignment.ts', 'export const a = (o) => (o.n = 1)\n')
    write('src/lib/statement.ts', 'export const a = (o) => {\n  for (o.n = 0; o.n < 2; o.n += 1) o.m = 1\n}\n')
    samples.forEach(([from, allowed, refused], index) => {
      write(`src/${from}/allowed${index}.ts`, `export { a } from '${allowed}'\n`)
      write(`src/${from}/refused${index}.ts`, `export { a } from '${refused}'\n`)
    })
    forms.forEach((form, index) => write(`src/lib/form${index}.ts`, form.replace('X', "'../cli/x.ts'")))
    impure.forEach((expression, index) => {
      for (const room of ['model', 'swarm/model', 'engine']) write(`src/${room}/impure${index}.ts`, `export const a = ${expression}\n`)
    })
    write('src/lib/cycle-a.ts', "import type { B } from './cycle-b.ts'\nexport interface A {\n  b: B\n}\n")
    write('src/lib/cycle-b.ts', "import type { A } from './cycle-a.ts'\nexport interface B {\n  a: A\n}\n")
    write('src/lib/no-cycle.ts', "import type { A } from './cycle-a.ts'\nexport type C = A\n")
    const oxlint = join(root, 'node_modules', '.bin', 'oxlint')
    const output = await new Promise<string>((resolve) => {
      execFile(oxlint, ['-c', '.oxlintrc.json', '-f', 'json', 'src'], { cwd: folder, maxBuffer: 1 << 26 }, (_error, stdout) =>
        resolve(stdout),
      )
    })
    const { diagnostics } = JSON.parse(output) as { diagnostics: { filename: string; code: string }[] }
    for (const { filename, code } of diagnostics) findings.set(filename, [...(findings.get(filename) ?? []), code])
  })

  const isRefused = (file) => findings.get(file)?.includes('leasehold(imports)') === true

  it('refuses the imports that the architecture forbids, and only those', () => {
    const isRight = ([from], index) => isRefused(`src/${from}/refused${index}.ts`) && !isRefused(`src/${from}/allowed${index}.ts`)
    expect(samples.filter(isRight)).toEqual(samples)
  })

  it('finds a forbidden import in every form of the syntax', () => {
    expect(forms.filter((_, index) => isRefused(`src/lib/form${index}.ts`))).toEqual(forms)
  })

  it('reports a cycle of type-only imports, but not a file that imports from one', () => {
    expect(findings.get('src/lib/cycle-a.ts')).toEqual(['import(no-cycle)'])
    expect(findings.get('src/lib/no-cycle.ts')).toBeUndefined()
  })

  it('refuses a comma operator and an assignment inside an expression, but not an assignment statement', () => {
    const found = ['comma', 'assignment', 'statement'].map((name) => findings.get(`src/lib/${name}.ts`))
    expect(found).toEqual([['leasehold(one-step)'], ['leasehold(one-step)'], undefined])
  })

  it('keeps clocks, randomness and the process out of the model, and of the model only', () => {
    const caught = (room: string): string[] => impure.filter((_, index) => (findings.get(`src/${room}/impure${index}.ts`) ?? []).length > 0)
    expect(caught('model')).toEqual(impure)
    expect(caught('swarm/model')).toEqual(impure)
    expect(caught('engine')).toEqual([])
  })
})
