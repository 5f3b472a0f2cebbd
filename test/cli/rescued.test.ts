/** The copies in the data folder's `replaced`. */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { directWorld } from './direct-world.ts'

const canMount = spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'none', '/tmp']).status === 0

it.runIf(canMount)('leaves no part of a file that does not fit on the disk', () => {
  const { folder, remove } = scratchFolder()
  onTestFinished(remove)
  const program = `const { writerInto } = await import('${new URL('../../src/box/tree/save-files.ts', import.meta.url).href}')
    for (const size of [10, 2e6]) writerInto('.')(String(size), Buffer.alloc(size), 0o644)`
  const script = 'mount -t tmpfs -o size=1m none "$1"; cd "$1"; "$2" -e "$3" 2>&1 | grep -om1 ENOSPC; find . -type f'
  const output = execFileSync('unshare', ['-rm', 'sh', '-ec', script, 'sh', folder, process.execPath, program])
  expect(String(output)).toBe('ENOSPC\n./changed/10\n')
})

it.each(['cleanup', 'warmup'])('%s deletes the folders whose week is over, and a dry run does not', async (command) => {
  const world = directWorld()
  await world.json('backend add sim --provider simulated')
  const backups = join(dirname(world.claims.folder), 'replaced')
  const [old, recent] = [8, 6].map((days) => `${new Date(Date.now() - days * 86_400_000).toISOString().slice(0, 10)}-abcdef`)
  for (const name of [old, recent, '2000-mine']) mkdirSync(join(backups, name, 'changed'), { recursive: true })
  expect((await world.run('cleanup --dry-run')).err).toContain('would delete 1 folder')
  expect(readdirSync(backups)).toContain(old)
  await world[command]()
  expect(readdirSync(backups)).toEqual(['2000-mine', recent])
})
