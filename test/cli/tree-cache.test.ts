/** A read of a large work tree with its cache must find what a read without it finds. The cases change one repository in turn. */
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { readWorkTree } from '../../src/box/transfer/work-tree.ts'
import { until } from '../support/until.ts'
import { sh } from './boxes/checkout.ts'

const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-tree-cache-')))
const folder = join(root, 'repository')
const cacheFile = join(root, 'cache.json')
const place = { folder, environment: { PATH: process.env.PATH, HOME: root } }
const read = (cache?, excludes = []) => readWorkTree(place, Infinity, excludes, cache)
const cachedPaths = () => JSON.parse(readFileSync(cacheFile, 'utf8')).paths

/** A file's version is empty while it is new, so it may differ between two reads. */
const expectSameTrees = async (excludes = []) => {
  const before = await read(undefined, excludes)
  const cached = await read(cacheFile, excludes)
  for (const [path, file] of before.files) if (file.version === '') Object.assign(cached.files.get(path) ?? {}, { version: '' })
  expect(Object.fromEntries(cached.files)).toEqual(Object.fromEntries(before.files))
  expect(cached.absent).toEqual(before.absent)
}

beforeAll(async () => {
  for (const name of ['many', 'one', 'two', 'linked']) mkdirSync(join(folder, name), { recursive: true })
  for (let n = 0; n < 1100; n++) writeFileSync(join(folder, `many/${n}`), 'old')
  sh(
    folder,
    `for file in one/a two/a linked/a assumed skipped sparse dirty many/outside; do echo $file > $file; done
    touch -d 2020-01-01 many/* */a assumed skipped; git init -q; git add .
    git config core.trustctime false; git config core.checkStat minimal; git config core.fileMode false
    git update-index --assume-unchanged assumed; git update-index --skip-worktree skipped sparse many/outside; rm sparse; echo edited > dirty
    git config core.sparseCheckout true; echo '/*' > .git/info/sparse-checkout`,
  )
  await until(() => Date.now() - statSync(join(folder, 'dirty')).ctimeMs > 2000, 'the files are old enough to be kept')
  await read(cacheFile)
})
afterAll(() => rmSync(root, { recursive: true }))

it('takes an unchanged file from the cache', async () => {
  const text = readFileSync(cacheFile, 'utf8')
  writeFileSync(cacheFile, text.replace(/"sizes":\[\d+/, '"sizes":[77'))
  expect((await read(cacheFile)).files.get(cachedPaths()[0]).size).toBe(77)
  writeFileSync(cacheFile, text)
})

it.each([
  ['nothing', 'true'],
  ['an edit', 'echo longer > many/1'],
  ['an edit that keeps the size and the time', 'printf new > many/2; touch -d 2020-01-01 many/2'],
  ['a return to the committed content', 'printf old > many/1; echo dirty > dirty'],
  ['a new time', 'touch many/3'],
  ['a new mode', 'chmod +x many/4'],
  ['a deletion', 'rm many/5'],
  ['a new file', 'echo new > many/new'],
  ['a file that became a link or a folder', 'ln -sf 8 many/6; rm many/7; mkdir many/7; touch many/7/a'],
  ['two folders that swapped names', 'mv one three; mv two one; mv three two'],
  ['a folder that became a link', 'mv linked ../linked; ln -s ../linked linked'],
  ['edits that git is told to ignore', 'echo more >> assumed; echo more >> skipped; echo present > sparse'],
  ['a deletion that git is told to ignore', 'rm many/outside'],
  ['an edit that was staged', 'echo staged > many/9; git add many/9'],
  ['a file that left the index', 'git rm -q --cached many/10; echo 10 > .gitignore'],
  ['a lost copy of the index', 'rm ../cache.json.index; echo longer > many/13'],
  ['a copy of the index that was cut short', 'truncate -s 5000 ../cache.json.index; echo longer > many/14'],
  ['an empty copy of the index', ': > ../cache.json.index; echo longer > many/15'],
  ['a cache that was cut short', 'truncate -s 5000 ../cache.json; echo longer > many/11'],
])('notices %s', async (_change, script) => {
  sh(folder, script)
  await expectSameTrees()
  expect(cachedPaths().length).toBeGreaterThan(1000)
})

it('obeys other excludes', async () => {
  await expectSameTrees(['20'])
  await expectSameTrees()
})

it('does not keep a new file, whose next edit could have the same second', async () => {
  sh(folder, 'echo new > many/12; git add many/12')
  const { files } = await read(cacheFile)
  expect(cachedPaths().includes('many/12')).toBe(files.get('many/12').version !== '')
})
