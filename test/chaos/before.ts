/** Builds the previous version from this repository's history: the newest release that has compatibility fixtures. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

const root = resolve(import.meta.dirname, '../..')

export type Before = { kind: 'found'; commit: string; what: string } | { kind: 'missing'; why: string }

const git = (...args: string[]): string =>
  execFileSync('git', ['-C', root, ...args], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] }).trim()

/** Finds the previous version. A shallow clone or an unpacked archive has no history. */
export const findBefore = (): Before => {
  try {
    const commit = git('rev-list', '--max-count=1', '--topo-order', ...readdirSync(join(root, 'test/compat/fixtures')))
    return { kind: 'found', commit, what: `release ${commit.slice(0, 8)}` }
  } catch {
    return { kind: 'missing', why: 'the git history lacks the releases: clone the whole repository' }
  }
}

/** Unpacks it beside this checkout's dependencies. @returns the program's path and a cleanup function */
export const unpackBefore = (before: Before & { kind: 'found' }): { program: string; remove(): void } => {
  const at = mkdtempSync(join(tmpdir(), 'leasehold-before-'))
  mkdirSync(at, { recursive: true })
  const archive = execFileSync('git', ['-C', root, 'archive', '--format=tar', before.commit, 'bin', 'src', 'package.json'], {
    maxBuffer: 256 * 1024 * 1024,
  })
  execFileSync('tar', ['-x', '-C', at], { input: archive })
  const program = join(at, 'bin', 'leasehold')
  if (!existsSync(program)) throw new Error(`${before.what} has no bin/leasehold`)
  symlinkSync(join(root, 'node_modules'), join(at, 'node_modules'))
  return { program, remove: () => rmSync(at, { recursive: true, force: true }) }
}
