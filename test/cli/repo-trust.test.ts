/** What an unapproved `.leasehold.yml` can do on a real process box. */
import { execFileSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { download } from '../../src/box/transfer/download.ts'
import { jobKeys } from '../../src/leasing/repo/keys.ts'
import { repoKeyTrust } from '../../src/model/repo/trust.ts'
import { localBox } from './boxes/local.ts'
import { directWorld } from './direct-world.ts'

const repository = (file, script) => {
  const world = directWorld()
  const folder = world.elsewhere
  writeFileSync(join(folder, '.leasehold.yml'), file)
  execFileSync('sh', ['-ec', `git init -q; ${script}`], { cwd: folder })
  return {
    folder,
    run: (flags) => world.run(`run ${flags} -- true`, { folder, door: () => import('../../src/providers/process/enter.ts') }),
    existing: (...paths) => paths.filter((path) => existsSync(join(folder, path))),
  }
}

it('classes every key', () => expect(Object.keys(repoKeyTrust).toSorted()).toEqual(Object.keys(jobKeys).toSorted()))

it('downloads nothing from outside the work tree without --trust', async () => {
  const links =
    'mkdir ../private sub; touch ../private/key own; ln -s ../private/key notes; ln -s ../private via; ln -s ../notes ../own ../.git/config sub'
  const { run, existing } = repository('download: [notes, via/key, sub]', links)
  const paths = ['out/sub/own', 'out/notes', 'out/via/key', 'out/sub/notes', 'out/sub/config']
  expect((await run('--download-to out')).err).toContain('outside the work tree')
  expect(existing(...paths)).toEqual(['out/sub/own'])
  await run('--download-to out --trust')
  expect(existing(...paths)).toEqual(paths)
})

it('writes no download inside .git or through a link, unless the user asked for it', async () => {
  const { folder, existing } = repository(
    '',
    'mkdir -p ../box/.git/hooks ../away; touch ../box/.git/hooks/pre-commit ../box/report; ln -s ../away out',
  )
  const box = localBox(join(folder, '../box'))
  const confinement = { workTree: folder, reads: 'work-tree' }
  const paths = ['report', '.git/hooks/pre-commit', 'out/deep/report']
  for (const request of ['.git/hooks/pre-commit', '.']) await download(box, [request], folder, { confinement })
  await expect(download(box, ['report'], join(folder, 'out/deep'), { confinement })).rejects.toThrow('is a link')
  await expect(download(box, ['report'], join(folder, '.git'), { confinement })).rejects.toThrow('inside .git')
  expect(existing(...paths)).toEqual(['report'])
  for (const to of ['.', 'out/deep']) await download(box, ['.'], join(folder, to))
  expect(existing(...paths)).toEqual(paths)
})

it('passes more install files than fit in an argument', async () => {
  const files = Array.from({ length: 5000 }, (_, at) => `packages/number-${at}/package.json`)
  const { run } = repository(`sync: true\ninstall: { run: "true", files: [${files.join(', ')}] }`, ':')
  expect((await run('--trust')).err).toContain(`${files[0]} is not a file in the box`)
})
