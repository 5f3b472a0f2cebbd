import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, it } from 'vitest'

/** The modules of `src` and the packages that a fresh process loads for this file. */
const loadedBy = (file) => {
  const script = `
    import { registerHooks } from 'node:module'
    const found = new Set()
    registerHooks({ load: (url, context, next) => (found.add(/\\/(node_modules\\/[^/]+|src\\/[^/]+)\\//.exec(url)?.[1]), next(url, context)) })
    await import(${JSON.stringify(file)})
    console.log(JSON.stringify([...found].filter(Boolean).sort()))`
  const options = { cwd: join(import.meta.dirname, '../..'), encoding: 'utf8' }
  return JSON.parse(execFileSync(process.execPath, ['--no-warnings', '--input-type=module', '-e', script], options))
}

it('the client loads no server code and no package; direct mode loads both', () => {
  expect(loadedBy('./src/client/public.ts')).toEqual(['src/client', 'src/lib', 'src/model'])
  expect(loadedBy('./src/leasing/direct/open.ts')).toEqual(expect.arrayContaining(['node_modules/kysely', 'src/engine']))
})
