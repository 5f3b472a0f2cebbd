/** Fits what `init --repo` writes to the repository's tools. */
import { appendFileSync, existsSync, lstatSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { envFromLine } from '../../box/tree/ignored-env.ts'
import { printable } from '../../lib/printable.ts'
import { type PlainCommands, plainCommandsOf } from '../../model/repo/starter/package-manager.ts'

/** Follows links, because only a package manager's name and version are taken from the files. */
const commandsIn = (root: string): PlainCommands | undefined =>
  plainCommandsOf((path) =>
    statSync(join(root, path), { throwIfNoEntry: false })?.isFile() ? readFileSync(join(root, path), 'utf8') : null,
  )

/** A failed read must not end a run before it releases its box, so it only loses the hint. */
const commandsForHint = (root: string): PlainCommands | undefined => {
  try {
    return commandsIn(root)
  } catch {
    return undefined
  }
}

/** For a synced command that was not found, in a repository without `install`. */
export const missingInstallHint = (root: string): string[] => {
  const { lockfile, install } = commandsForHint(root) ?? {}
  if (lockfile === undefined) return []
  const next = ['yml', 'yaml'].some((ending) => existsSync(join(root, `.leasehold.${ending}`)))
    ? `Add "install: { run: ${install}, files: [${lockfile}] }" to .leasehold.yml`
    : 'Set that up with "leasehold init --repo", or for Docker "leasehold init --repo --provider docker"'
  return [`nothing installed the dependencies of ${lockfile} in the box, and a sync sends no ignored files. ${next}`]
}

/** Replaces the template's last examples, from `install` on. @returns null if the repository has no known lockfile */
export const withStarter = (template: string, root: string): string | null => {
  const found = commandsIn(root)
  if (found === undefined) return null
  const { lockfile, install, test } = found
  return `${template.slice(0, template.indexOf('# install:'))}install: # Runs after a sync, if the command or one of the files has changed.
  run: ${install}
  files: [${lockfile}]

jobs:
  hello: # leasehold run --job hello
    run: uname -a
  test: # leasehold run --job test
    run: ${test}
`
}

/** Drafts `envFrom` only as a comment, because the files may point at a real database. @param draft ends with the job that gets it */
export const withEnvFromComment = (draft: string, envFiles: readonly string[]): string =>
  envFiles.length === 0 ? draft : `${draft}    # ${printable(envFromLine(envFiles))} # Check first that it names no real database.\n`

/** The schema has Prettier's default layout. A repository with settings of its own is told to ignore it. @returns whether that was added */
export const hideFromPrettier = (root: string, name: string): boolean => {
  const [file, manifest] = [join(root, '.prettierignore'), join(root, 'package.json')]
  const read = (path: string): string => (lstatSync(path, { throwIfNoEntry: false })?.isFile() ? readFileSync(path, 'utf8') : '')
  const usesPrettier =
    readdirSync(root).some((one) => /^(\.prettierrc|prettier\.config\.)/.test(one)) || read(manifest).includes('"prettier"')
  const ignored = read(file)
  // A link may lead out of the repository.
  if (!usesPrettier || ignored.includes(name) || lstatSync(file, { throwIfNoEntry: false })?.isFile() === false) return false
  appendFileSync(file, `${ignored === '' || ignored.endsWith('\n') ? '' : '\n'}${name}\n`)
  return true
}
