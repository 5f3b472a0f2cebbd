/** The file that `init --repo --provider docker` writes. It only reads the repository, and never through a link. */
import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { stringify } from 'yaml'
import { readYamlFile } from '../../leasing/settings/config-file.ts'
import { planStarter, type Starter } from '../../model/repo/starter/index.ts'
import { printable } from '../output/text.ts'
import { messageOf } from '../support/errors.ts'

const header = `# A draft: review it, then run the tests with "leasehold run --job test".

provider: docker
`

const workflowFolder = '.github/workflows'

const skippedFolder = /^(\.(?!devcontainer$|docker$).*|node_modules|vendor|venv|site-packages|target|deps|_build|dist|tmp|__pycache__)$/

/** Lists the repository's own files, those nearest the root first. */
const listFiles = (root: string): { paths: string[]; unread: string[] } => {
  const paths: string[] = []
  const unread: string[] = []
  const folders = ['']
  for (const folder of folders) {
    try {
      for (const entry of readdirSync(join(root, folder), { withFileTypes: true })) {
        if (entry.isFile()) paths.push(folder + entry.name)
        else if (entry.isDirectory() && !skippedFolder.test(entry.name)) folders.push(`${folder}${entry.name}/`)
      }
    } catch (error) {
      unread.push(messageOf(error).replaceAll(`${root}/`, ''))
    }
  }
  return { paths, unread }
}

/** @param root without links */
export const dockerStarter = async (root: string): Promise<Starter & { text: string }> => {
  const statOf = (path: string) =>
    existsSync(join(root, path)) && realpathSync(join(root, path)) === join(root, path) ? statSync(join(root, path)) : null
  const read = (path: string): string | null =>
    statOf(path)?.isFile() ? readFileSync(join(root, path), 'utf8').trimStart().replaceAll('\r\n', '\n') : null
  const workflows = new Map<string, unknown>()
  const { paths, unread } = listFiles(root)
  const names = statOf(workflowFolder)?.isDirectory() ? readdirSync(join(root, workflowFolder)).toSorted() : []
  for (const path of names.map((name) => `${workflowFolder}/${name}`)) {
    if (!/\.ya?ml$/.test(path) || !statOf(path)?.isFile()) continue
    try {
      workflows.set(path, (await readYamlFile(join(root, path)))?.value)
    } catch (error) {
      unread.push(messageOf(error).replaceAll(`${root}/`, ''))
    }
  }
  const starter = planStarter({ read, paths }, workflows)
  const gaps = [...unread, ...starter.gaps]
  const comment = (text: string): string => `# ${printable(text).replaceAll(/\s+/g, ' ')}\n`
  const sections = starter.choices.map(
    ({ key, value, source }) => (source && `\n${comment(`From ${source}.`)}`) + stringify({ [key]: value }, { lineWidth: 0 }),
  )
  if (gaps.length > 0) sections.push('\n', ['Not translated:', ...gaps.map((gap) => `- ${gap}`)].map(comment).join(''))
  return { ...starter, gaps, text: header + sections.join('') }
}
