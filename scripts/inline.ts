/** Writes the shell scripts and the version into the modules in `dist/`, so that they read no file and can be bundled. */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { packageVersion } from '../src/lib/package.ts'
import { shellScript } from '../src/lib/shell-script.ts'

const root = join(import.meta.dirname, '..')

for (const name of globSync('**/*.js', { cwd: join(root, 'dist') })) {
  const [file, source] = [join(root, 'dist', name), pathToFileURL(join(root, 'src', name)).href]
  const code = readFileSync(file, 'utf8')
  const inlined = code
    .replaceAll(/\bshellScript\(['"](\S+)['"], import\.meta\.url\)/g, (_call, path: string) => JSON.stringify(shellScript(path, source)))
    .replaceAll('packageVersion()', JSON.stringify(packageVersion()))
  if (inlined.includes('shellScript(') && name !== 'lib/shell-script.js')
    throw new Error(`${name}: call shellScript with a string literal and import.meta.url`)
  if (inlined !== code) writeFileSync(file, inlined)
}
