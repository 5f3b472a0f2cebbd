/**
 * Global setup: bundles the sources for the processes that tests start, which load them from cached code as the installed command does.
 * Modules keep their source locations, so they find the same files as in the checkout.
 */
import { createHash } from 'node:crypto'
import {
  chmodSync,
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'

const root = join(import.meta.dirname, '../..')
const programs = join(root, '.tmp/programs')

const bundle = async (folder: string): Promise<void> => {
  const { build } = await import('rolldown')
  const { chunkFormat, forChunkLoader, lazyBuiltIns } = await import('../../scripts/chunk-format.ts')
  const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const isInlined = (id: string) => /^[./]/.test(id) || Object.keys(dependencies).some((name) => `${id}/`.startsWith(`${name}/`))
  const locate = (code: string, id: string) =>
    code.replaceAll(/import\.meta\.(url|dirname)/g, (_, key) => JSON.stringify(key === 'url' ? pathToFileURL(id).href : dirname(id)))
  const ownLauncher = "packageFile('bin/leasehold')"
  const startBundle = (code: string) => code.replace(ownLauncher, "new URL('../../bin/leasehold', `file://${__filename}`)")
  await build({
    input: join(root, 'src/main.ts'),
    platform: 'node',
    external: (id, importer) => !isInlined(id) && !isBuiltin(id) && !importer?.includes('/node_modules/'),
    plugins: [
      { name: 'source-locations', transform: { filter: { code: 'import.meta.', id: `${root}/src/**` }, handler: locate } },
      { name: 'bundled-cleanup', transform: { filter: { code: ownLauncher }, handler: startBundle } },
      lazyBuiltIns,
      forChunkLoader,
    ],
    output: { ...chunkFormat, dir: join(folder, 'dist/command') },
  })
  // The layout that bin/leasehold takes for a checkout.
  cpSync(join(root, 'bin'), join(folder, 'bin'), { recursive: true })
  // Many tests have a home folder of their own, where the code cache would start empty.
  const cache = `exports.folder = ${JSON.stringify(join(root, '.tmp/compiled'))}`
  writeFileSync(join(folder, 'bin/cache.cjs'), `${cache}\nrequire('node:module').enableCompileCache(exports.folder)\n`)
  cpSync(join(root, 'bin/installed.cjs'), join(folder, 'bin/checkout.cjs'))
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  mkdirSync(join(folder, 'src'))
  writeFileSync(join(folder, 'src/main.ts'), "import '../bin/installed.cjs'\n")
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }\n')
}

export default async function setup(): Promise<void> {
  const hash = createHash('sha256').update(root)
  for (const file of globSync(['src/**/*.ts', 'bin/*', 'package-lock.json', 'scripts/chunk-format.ts', 'test/support/program.ts'], {
    cwd: root,
  }).toSorted())
    hash.update(file).update(readFileSync(join(root, file)))
  const folder = join(programs, hash.digest('hex').slice(0, 12))
  if (!existsSync(folder)) {
    // A newer bundle may belong to a run that is still going.
    for (const old of globSync(`${programs}/*`)) if (statSync(old).mtimeMs < Date.now() - 86_400_000) rmSync(old, { recursive: true })
    mkdirSync(programs, { recursive: true })
    const partial = mkdtempSync(`${folder}.`)
    await bundle(partial)
    chmodSync(partial, 0o755)
    if (existsSync(folder)) rmSync(partial, { recursive: true })
    else renameSync(partial, folder)
  }
  process.env.LEASEHOLD_TEST_PROGRAM = folder
}
