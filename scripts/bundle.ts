/**
 * Bundles `dist/` into `dist/bundle/`, because loading several hundred small modules is most of a short command's time. The unbundled
 * files stay: the package exports them, and some run as programs of their own.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { build, type ChunkingContext } from 'rolldown'
import { providerNames } from '../src/providers/registry.ts'

const root = join(import.meta.dirname, '..')
const [dist, dir] = [join(root, 'dist'), join(root, 'dist/bundle')]

/** Dependencies that commands load often. All others stay external. */
const inlined = ['commander', 'kysely', 'typebox']

/** Each chunk has what its modules import statically and no earlier chunk has. Other code is split automatically. */
const chunks = {
  start: ['cli/main.js'],
  client: ['cli/list.js', 'leasing/session.js'],
  run: ['cli/run.js', 'providers/process/enter.js', 'providers/ssh/enter.js'],
  engine: ['leasing/direct/open.js', ...providerNames.map((name) => `providers/${name}/index.js`)],
}
const chunkOf = new Map<string, string>()
const assign = (id: string, chunk: string, context: ChunkingContext): void => {
  if (chunkOf.has(id)) return
  chunkOf.set(id, chunk)
  for (const imported of context.getModuleInfo(id)?.importedIds ?? []) assign(imported, chunk, context)
}
const name = (id: string, context: ChunkingContext): string | null => {
  for (const [chunk, files] of Object.entries(chunks)) for (const file of files) assign(join(dist, file), chunk, context)
  return chunkOf.get(id) ?? null
}

await build({
  // In one bundle, a provider package shares its classes and its registry with the program.
  input: { main: join(dist, 'main.js'), box: join(dist, 'library/index.js'), provider: join(dist, 'plugin/index.js') },
  platform: 'node',
  external: (id) => !/^(?:[./]|node:)/.test(id) && !inlined.includes(id.split('/')[0] ?? ''),
  plugins: [
    {
      name: 'lazy-built-ins',
      // An import of a built-in module evaluates all of its lazy exports, such as web streams and Web Crypto.
      resolveId: (id) => (id.startsWith('node:') ? { id: `\0${id}.cjs`, moduleSideEffects: false } : null),
      load: (id) => (id.startsWith('\0node:') ? `module.exports = process.getBuiltinModule('${id.slice(1, -'.cjs'.length)}')` : null),
    },
    {
      name: 'unbundled-locations',
      // Modules find files relative to their unbundled location.
      transform(code, id) {
        if (!id.startsWith(dist) || !code.includes('import.meta.')) return null
        const url = `new URL(${JSON.stringify(relative(dir, id))}, import.meta.url)`
        const dirname = `process.getBuiltinModule('node:url').fileURLToPath(new URL('.', ${url}))`
        return code.replaceAll(/import\.meta\.(url|dirname)/g, (_, key) => (key === 'url' ? `${url}.href` : dirname))
      },
    },
  ],
  preserveEntrySignatures: 'allow-extension',
  output: { dir, comments: false, codeSplitting: { groups: [{ name, debugName: 'commands' }], includeDependenciesRecursively: false } },
})

const licence = (dependency: string): string => {
  const folder = join(root, 'node_modules', dependency)
  const file = readdirSync(folder).find((one) => /^licen[cs]e/i.test(one))
  if (file === undefined) throw new Error(`${dependency} has no licence file, so it cannot be bundled`)
  return `${dependency}\n\n${readFileSync(join(folder, file), 'utf8')}`
}
writeFileSync(join(dir, 'LICENSES.txt'), inlined.map(licence).join('\n\n'))
