/**
 * Bundles `dist/`, because loading several hundred small modules is most of a short command's time: the command into `dist/command/`, and
 * the library into `dist/bundle/` and `dist/commonjs/`. Of the unbundled modules, only the client's stay.
 */
import { globSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { join, relative } from 'node:path'
import { build, type ChunkingContext, type CodeSplittingOptions, type Plugin } from 'rolldown'
import manifest from '../package.json' with { type: 'json' }
import { providerNames } from '../src/providers/registry.ts'
import { chunkFormat, forChunkLoader, lazyBuiltIns } from './chunk-format.ts'

const root = join(import.meta.dirname, '..')
const [dist, dir] = [join(root, 'dist'), join(root, 'dist/bundle')]

const unbundled = globSync('**/*.js', { cwd: dist }).map((name) => join(dist, name))

/** Dependencies that commands load often. All others stay external. */
const inlined = ['@exodus/bytes', 'commander', 'kysely', 'tar/core', 'typebox', 'yaml']

const engine = ['leasing/direct/open.js', ...providerNames.map((name) => `providers/${name}/index.js`)]
const transports = ['providers/process/enter.js', 'providers/ssh/enter.js']

/** Each chunk has what its modules import statically and no earlier chunk has. Other code is split automatically. */
const splitInto = (chunks: Record<string, string[]>): CodeSplittingOptions => {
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
  return { groups: [{ name, debugName: 'chunks' }], includeDependenciesRecursively: false }
}

const plugins: Plugin[] = [
  lazyBuiltIns,
  {
    name: 'unbundled-locations',
    // Modules find files relative to their unbundled location. A user's CommonJS bundle has no `import.meta.url`.
    transform(code, id) {
      if (!id.startsWith(dist) || !code.includes('import.meta.')) return null
      const urls = "process.getBuiltinModule('node:url')"
      const url = `new URL(${JSON.stringify(relative(dir, id))}, import.meta.url ?? ${urls}.pathToFileURL(__filename))`
      const dirname = `${urls}.fileURLToPath(new URL('.', ${url}))`
      return code.replaceAll(/import\.meta\.(url|dirname)/g, (_, key) => (key === 'url' ? `${url}.href` : dirname))
    },
  },
  {
    name: 'optional-packages',
    // A computed name keeps a user's bundler from looking for SDKs that are not installed.
    renderChunk: (code) =>
      code.replaceAll(/\b(import|require)\((["`])([^"`]+)\2\)/g, (call, verb: string, _quote, id: string) =>
        Object.keys(manifest.peerDependencies).some((peer) => id.startsWith(peer)) ? `${verb}(["${id}"].join())` : call,
      ),
  },
  {
    name: 'ascii',
    // One other character makes Node.js decode the whole chunk, and keep it at two bytes a character.
    generateBundle(_options, bundle) {
      const escaped = (one: string): string => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`
      for (const file of Object.values(bundle)) if (file.type === 'chunk') file.code = file.code.replaceAll(/[\u0080-\uffff]/g, escaped)
    },
  },
]

const external = (id: string): boolean => !/^[./]/.test(id) && !isBuiltin(id) && !inlined.some((name) => `${id}/`.startsWith(`${name}/`))

// In each of these two bundles, a provider package shares its classes and its registry with the program.
const provider = join(dist, 'plugin/index.js')

const entries = { box: join(dist, 'library/index.js'), provider }

await build({
  input: { 'box-chunk': entries.box, 'provider-chunk': provider },
  platform: 'node',
  external,
  plugins,
  preserveEntrySignatures: 'allow-extension',
  output: { dir, comments: false, codeSplitting: splitInto({ client: ['library/index.js'], transports, engine }) },
})

// An entry's chunk also exports what other chunks import from it, so a file in front of it names the public exports.
for (const [name, entry] of Object.entries(entries)) {
  const names = Object.keys((await import(entry)) as object)
  writeFileSync(join(dir, `${name}.js`), `export { ${names.join(', ')} } from './${name}-chunk.js'\n`)
}

const command = await build({
  input: { main: join(dist, 'main.js'), provider },
  platform: 'node',
  external,
  plugins: [...plugins, forChunkLoader],
  preserveEntrySignatures: 'allow-extension',
  output: {
    ...chunkFormat,
    dir: join(dist, 'command'),
    codeSplitting: splitInto({
      start: ['cli/main.js'],
      client: ['cli/list.js', 'leasing/session.js'],
      run: ['cli/run.js', ...transports],
      engine,
    }),
  },
})
const providerChunk = command.output.find((file) => file.fileName === 'provider.cjs')
if (providerChunk?.type !== 'chunk') throw new Error('the command has no chunk provider.cjs')
writeFileSync(
  join(dist, 'command/provider.js'),
  `import chunks from '../../bin/chunks.cjs'\nexport const { ${providerChunk.exports.join(', ')} } = chunks.loadChunk('provider.cjs')\n`,
)

// For loaders that cannot require an ES module, such as Jest's.
await build({
  input: { box: join(dist, 'library/index.js'), client: join(dist, 'client/public.js') },
  platform: 'node',
  external,
  plugins,
  output: {
    dir: join(dist, 'commonjs'),
    format: 'cjs',
    comments: false,
    dynamicImportInCjs: false,
    entryFileNames: '[name].cjs',
    chunkFileNames: '[name]-[hash].cjs',
  },
})

const clientModules = new Set<string>()
await build({
  input: join(dist, 'client/public.js'),
  platform: 'node',
  write: false,
  plugins: [{ name: 'client-modules', moduleParsed: ({ id }) => void clientModules.add(id) }],
})
for (const file of unbundled) if (!clientModules.has(file)) rmSync(file)

const licence = (dependency: string): string => {
  const folder = join(root, 'node_modules', dependency.replace(/\/core$/, ''))
  const file = readdirSync(folder).find((one) => /^licen[cs]e/i.test(one))
  if (file === undefined) throw new Error(`${dependency} has no licence file, so it cannot be bundled`)
  return `${dependency}\n\n${readFileSync(join(folder, file), 'utf8')}`
}
writeFileSync(join(dir, 'LICENSES.txt'), inlined.map(licence).join('\n\n'))
