import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { makeFolder } from '../../src/lib/make-folder.ts'
import { scratchFolder } from '../support/git.ts'

it('creates the missing parents with the mode, accepts a folder and refuses a file', () => {
  const { folder, remove } = scratchFolder()
  onTestFinished(remove)
  expect([makeFolder(join(folder, 'a/b/c'), 0o700), makeFolder(join(folder, 'a/b'))]).toEqual([join(folder, 'a'), undefined])
  expect(['a', 'a/b/c'].map((path) => statSync(join(folder, path)).mode & 0o777)).toEqual([0o700, 0o700])
  writeFileSync(join(folder, 'file'), '')
  expect(() => makeFolder(join(folder, 'file'))).toThrow('EEXIST')
  expect(() => makeFolder(join(folder, 'file/a/b'))).toThrow('ENOTDIR')
})

it.runIf(process.platform === 'linux')('fails below /proc instead of retrying forever', () => {
  expect(() => makeFolder('/proc/missing/results')).toThrow('/proc/missing')
})
