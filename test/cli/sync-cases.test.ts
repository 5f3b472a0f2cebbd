/** Changed ignore files, renames of only the case, and git's unfinished operations. A folder of this machine is the box. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { sh } from './boxes/checkout.ts'
import { localBox } from './boxes/local.ts'
import { runnerAt, standInLease } from './boxes/runner.ts'

let root, remove, run, back, fetch
const home = (script) => sh(join(root, 'home'), script)
const status = () => home('git status --short --ignored -uall')
const start = (script) => {
  sh(root, 'git init -qb main home')
  home(`echo a > a; ${script}; git add .; git commit -qm one`)
  const box = localBox(join(root, 'there'), { PATH: `${root}:${process.env.PATH}`, HOME: root })
  ;({ run, back, fetch } = runnerAt(join(root, 'home'), standInLease(), box))
}
/** @returns a function that gives the arguments of the box's calls of this program */
const logCalls = (program) => {
  const script = `#!/bin/sh\necho "$*" >> ${root}/calls\nPATH=\${PATH#*:}\nexec ${program} "$@"`
  writeFileSync(join(root, program), script, { mode: 0o755 })
  return () => readFileSync(join(root, 'calls'), 'utf8')
}

beforeEach(() => {
  ;({ folder: root, remove } = scratchFolder())
})
afterEach(() => remove())

describe('a changed .gitignore', () => {
  const scaffold = 'echo node_modules >> .gitignore; mkdir -p node_modules/.bin; touch node_modules/x; ln -s ../x node_modules/.bin/x'
  beforeEach(() => start(`mkdir logs; echo '*.log' > .gitignore; echo '!keep.log' > logs/.gitignore`))

  it('keeps the folder that it adds in the box', async () => {
    const ran = await back(`${scaffold}; touch new`)
    expect([ran.syncedBack.state, status()]).toEqual(['saved', ' M .gitignore\n?? new\n'])
  })

  it('applies to a fetch too', async () => {
    await run(scaffold)
    await fetch()
    expect(status()).toBe(' M .gitignore\n')
  })

  it('hides no edit to a sent file, and unhides nothing', async () => {
    await back(`printf 'a\\nlogs\\n' > .gitignore; echo edit > a; rm logs/.gitignore; touch x.log`)
    expect(status()).toBe(' M .gitignore\n M a\n D logs/.gitignore\n')
  })

  it('hides no file that an unchanged ignore file or a nested repository keeps', async () => {
    home('git init -q sub; touch sub/file')
    await back(`${scaffold}; touch logs/keep.log sub/new.log`)
    expect(home('ls logs/* sub/*')).toBe('logs/keep.log\nsub/file\nsub/new.log\n')
  })

  it('does not count once a sync has replaced it', async () => {
    await run(scaffold)
    const ran = await back('echo edit > node_modules/x')
    expect([ran.syncedBack.state, status()]).toEqual(['saved', '?? node_modules/x\n'])
  })

  it('is the only reason to read the sent ignore files', async () => {
    const calls = logCalls('cat')
    await back('touch new')
    expect(calls()).not.toContain('.gitignore')
    await back(scaffold)
    expect(calls()).toContain('logs/.gitignore')
  })
})
