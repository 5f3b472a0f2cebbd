/** Detects an image that has its own copy of the project, which a command may use instead of the synced files. */
import { posix } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { isRegular, type Signature } from '../../model/repo/sync.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import { shellWord } from '../../lib/shell-variables.ts'
import type { SyncSession } from './session.ts'

/** An image that only installs dependencies has these too. */
const manifest = /(^|\/)(\.|(Gemfile|Pipfile|LICENSE|setup\.py)$)|\.(json|lockb?|toml|txt|ya?ml|xml|mod|sum|cfg|md|gradle|patch)$/
const sampleSize = 300

export const imageCopyWarning = async (session: SyncSession, { files }: WorkTree): Promise<string[]> => {
  const { folder, imageFolder } = await session.facts
  const way = imageFolder.startsWith('/') ? posix.relative(folder, imageFolder) : ''
  if (!way.startsWith('..') || imageFolder === '/') return []
  const sources = [...files.keys()].filter((path) => !manifest.test(path))
  const sample = sources.filter((_path, at) => at % Math.ceil(sources.length / sampleSize) === 0)
  const found = new Map<string, Signature | null>()
  await session.list(
    sample.map((path) => `${way}/${path}`),
    new Map(),
    found,
  )
  const copies = sample.filter((path) => isRegular(found.get(`${way}/${path}`)))
  if (copies.length === 0) return []
  return [
    `the image has its own copy of the project in ${imageFolder} (${someOf(copies.slice(0, 3))}), which the command may use instead ` +
      `of your files in ${folder}. To sync over that copy, create the box with --workdir ${shellWord(imageFolder)}`,
  ]
}
