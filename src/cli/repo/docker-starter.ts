/** The file that `init --repo --provider docker` writes. It only reads the repository, and never through a link. */
import { existsSync, readdirSync, readFileSync, realpathSync, type Stats, statSync } from 'node:fs'
import { join } from 'node:path'
import { stringify } from 'yaml'
import { decodeText } from '../../lib/decode-text.ts'
import type { Environment } from '../../box/context.ts'
import { findIgnoredEnvFiles } from '../../box/tree/ignored-env.ts'
import { readYamlFile } from '../../leasing/settings/config-file.ts'
import { localActionsIn } from '../../model/repo/starter/actions.ts'
import { planStarter, type Starter } from '../../model/repo/starter/index.ts'
import { pathIn } from '../../model/repo/starter/languages/language.ts'
import { type Note, notYetRun, unknown, verdictOf } from '../../model/repo/starter/notes.ts'
import { printable } from '../output/text.ts'
import { messageOf } from '../support/errors.ts'
import { withEnvFromComment } from './starter.ts'

/** Completes "Review it, then ...". */
export const nextStep = ({ jobs }: Starter): string => {
  const steps = {
    test: 'run the tests with "leasehold run --job test"',
    'some-tests': 'run some of the tests with "leasehold run --job some-tests"',
    dev: 'start the development server with "leasehold run --job dev"',
  }
  return jobs.map((name) => steps[name]).join(', or ') || 'run a command with "leasehold run -- COMMAND"'
}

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

/** @returns null if the path does not exist, or leads through a link */
const statIn = (root: string, path: string): Stats | null => {
  const file = join(realpathSync(root), path)
  return existsSync(file) && realpathSync(file) === file ? statSync(file) : null
}

/** Reads each file of the repository once, and none through a link. */
const readerOf = (root: string): ((path: string) => string | null) => {
  const texts = new Map<string, string | null>()
  return (path) => {
    if (!texts.has(path))
      texts.set(
        path,
        statIn(root, path)?.isFile()
          ? decodeText(readFileSync(join(root, path)))
              .trimStart()
              .replaceAll('\r\n', '\n')
          : null,
      )
    return texts.get(path) ?? null
  }
}

const comment = (text: string): string => `# ${printable(text).replaceAll(/\s+/g, ' ')}\n`

const headings: [Note['level'], string][] = [
  ['missing', 'The draft is partial. It leaves out:'],
  ['unknown', 'Not recognized, and so not copied:'],
  ['unknown-elsewhere', 'Other jobs with unrecognized steps:'],
  ['action', 'Check before the first run:'],
  ['remark', 'Also not translated:'],
]

const lastComment = (notes: Note[]): string => {
  const lists = headings.flatMap(([level, heading]) => {
    const lines = notes.filter((note) => note.level === level).map(({ text }) => `- ${text}`)
    return lines.length > 0 ? [heading, ...lines] : []
  })
  return [...(verdictOf(notes) === 'complete' ? [notYetRun] : []), ...lists].map(comment).join('')
}

export const dockerStarter = async (root: string, environment: Environment): Promise<Starter & { text: string; envFiles: string[] }> => {
  const { paths, unread } = listFiles(root)
  const parse = async (path: string): Promise<unknown> => {
    try {
      return statIn(root, path)?.isFile() ? (await readYamlFile(join(root, path)))?.value : undefined
    } catch (error) {
      unread.push(messageOf(error).replaceAll(`${root}/`, ''))
      return undefined
    }
  }
  const names = statIn(root, workflowFolder)?.isDirectory() ? readdirSync(join(root, workflowFolder)).toSorted() : []
  const workflows = new Map<string, unknown>()
  for (const path of names.filter((name) => /\.ya?ml$/.test(name)).map((name) => `${workflowFolder}/${name}`))
    workflows.set(path, await parse(path))
  const actions = new Map<string, unknown>()
  const folders = new Set([...workflows.values()].flatMap(localActionsIn))
  for (const folder of folders) {
    const definition = (await parse(pathIn(folder, 'action.yml'))) ?? (await parse(pathIn(folder, 'action.yaml')))
    actions.set(folder, definition)
    for (const nested of localActionsIn(definition)) folders.add(nested)
  }
  const starter = planStarter({ files: { read: readerOf(root), paths }, workflows, actions })
  const notes = [...unread.map((reason) => unknown(`a path that could not be read: ${reason}`)), ...starter.notes]
  const sections = starter.choices.map(
    (choice) =>
      (choice.source && `\n${comment(`From ${choice.source}.`)}`) +
      (choice.comment ? comment(choice.comment) : '') +
      stringify({ [choice.key]: choice.value }, { lineWidth: 0 }),
  )
  const envFiles = await findIgnoredEnvFiles(root, environment, starter.folder)
  const body = withEnvFromComment(sections.join(''), envFiles)
  const text = `# A draft: review it, then ${nextStep(starter)}.\n\nprovider: docker\n${body}\n${lastComment(notes)}`
  return { ...starter, notes, envFiles, text }
}
