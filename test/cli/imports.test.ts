import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { providerNames } from '../../src/providers/registry.ts'

const root = join(import.meta.dirname, '../..')
const files = (folder: string): string[] =>
  readdirSync(join(root, folder))
    .filter((name) => name.endsWith('.ts'))
    .map((name) => `./${folder}/${name}`)

/** The packages that a fresh process loads for these modules, directly or transitively. */
const packagesOf = (modules: string[]): string[] => {
  const script = `
    import { registerHooks } from 'node:module'
    const found = new Set()
    registerHooks({
      resolve(specifier, context, next) {
        const inPackage = context.parentURL?.includes('/node_modules/')
        if (!inPackage && !/^(node:|[./]|file:|data:)/.test(specifier)) found.add(specifier)
        return next(specifier, context)
      },
    })
    for (const module of ${JSON.stringify(modules)}) await import(module)
    console.log(JSON.stringify([...found].sort()))`
  const output = execFileSync(process.execPath, ['--no-warnings', '--input-type=module', '-e', script], { cwd: root, encoding: 'utf8' })
  return JSON.parse(output) as string[]
}

describe('what the command line loads', () => {
  it('is only commander, except for serve and direct mode: no server, no database driver', () => {
    const commands = ['src/cli', 'src/cli/swarm', 'src/cli/serve']
      .flatMap(files)
      .filter((file) => !/\/serve\/(index|direct.*|admin-token|declared|restore)\.ts$/.test(file))
    expect(
      packagesOf([...commands, ...files('src/cli/support'), './src/providers/process/enter.ts', './src/providers/docker/enter.ts']),
    ).toEqual(['commander'])
  }, 20_000)

  it('is the query builder for a direct lease, and no server', () => {
    expect(packagesOf(['./src/leasing/direct/open.ts'])).toEqual(['kysely'])
  }, 20_000)

  it('has no server during a direct run on the default backend, but has one to list holds', () => {
    const data = mkdtempSync(join(tmpdir(), 'leasehold-imports-'))
    onTestFinished(() => rmSync(data, { recursive: true }))
    const packagesFor = (line) => {
      const script = `import { runCli } from 'file://${root}/src/cli/main.ts'
        process.stdout.write = ((write) => (text) => text.startsWith('["') && write(text))(process.stdout.write.bind(process.stdout))
        process.exitCode = await runCli(${JSON.stringify(`--direct --data ${data} ${line}`.split(' '))})`
      return packagesOf([`data:text/javascript,${encodeURIComponent(script)}`])
    }
    expect(packagesFor('run -q -- true')).not.toContain('fastify')
    expect(packagesFor('hold list')).toContain('fastify')
  }, 60_000)

  it('does not include the fetch implementation of Node.js, which an import of node:http loads', () => {
    const loadsUndici = (...modules: string[]) => {
      const script = `for (const module of ${JSON.stringify(modules)}) await import(module)
        console.log(process.moduleLoadList.some((name) => name.includes('undici')))`
      return execFileSync(process.execPath, ['--no-warnings', '--input-type=module', '-e', script], { cwd: root, encoding: 'utf8' }).trim()
    }
    const providers = providerNames.map((name) => `./src/providers/${name}/index.ts`)
    expect([loadsUndici('./src/cli/run.ts', './src/leasing/direct/open.ts', ...providers), loadsUndici('node:http')]).toEqual([
      'false',
      'true',
    ])
  }, 60_000)

  it('has the code of --watch and --port only if a run uses them', () => {
    const foldersOf = (module: string) => {
      const script = `import { registerHooks } from 'node:module'
        registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) })
        await import(${JSON.stringify(module)})`
      const urls = execFileSync(process.execPath, ['--no-warnings', '--input-type=module', '-e', script], { cwd: root, encoding: 'utf8' })
      return [...new Set(urls.match(/(?<=box\/)(watch|ports|tunnel)(?=\/)/g))]
    }
    expect([foldersOf('./src/cli/run.ts'), foldersOf('./src/leasing/run/watch.ts')]).toEqual([[], ['watch']])
  }, 20_000)

  it('would be detected if it were more', () => {
    expect(packagesOf(['yaml', './src/cli/main.ts'])).toEqual(['commander', 'yaml'])
  }, 20_000)
})
