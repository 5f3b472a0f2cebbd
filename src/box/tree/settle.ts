/** A sync first copies the unsaved results that it would replace out of the box, and ends the entry of an unfinished `--sync-back`. */
import { someOf } from '../../lib/counted.ts'
import { isLink, isRegular, type Signature } from '../../model/repo/sync.ts'
import { afterSync, type IgnoreRules, mayHaveCreated, type UnsavedEdits, wholeTree } from '../../model/repo/unsaved.ts'
import { newBackupFolder } from '../../store/rescued.ts'
import { defaultLimitBytes } from '../transfer/sync-options.ts'
import type { WorkTree } from '../transfer/work-tree.ts'
import type { BoxEdits } from './box-edits.ts'
import { isOwnPath } from './box-list.ts'
import { ignoredIn, ignoreRulesOf, isIgnorePath } from './ignore.ts'
import { listTree, readFiles } from './read-box.ts'
import { saveNewCommits } from './save-commits.ts'
import { type SavedFiles, saveDeletions, saveFiles } from './save-files.ts'
import type { Turn } from './turn.ts'
import { copyFailedDownloads } from './unsaved-downloads.ts'
import { copyUnsavedAdvice, isEditsEntry, mayIgnoreResults } from './unsaved-edits.ts'

/** What the sync is about to replace. */
export interface Replaced extends BoxEdits {
  signatures: ReadonlyMap<string, Signature | null>
  /** Where the box will keep the edited files. */
  archive: string | undefined
  /** The changed files that stay for a running command. An unfinished `--sync-back` may have written them too. */
  spared: ReadonlyMap<string, Signature | null>
}

interface Created {
  files: Map<string, Signature>
  repositories: string[]
  /** Why the box may have more. */
  problem: string | null
}

const withSignatures = (paths: readonly string[], { signatures }: Replaced): [string, Signature][] =>
  paths.map((path) => [path, signatures.get(path) ?? ''])

/** The tree's rules, as a command has edited them in the box. An ignore file that cannot be read ignores nothing. */
const rulesInBox = async ({ session }: Turn, rules: IgnoreRules, replaced: Replaced): Promise<IgnoreRules> => {
  const changed = new Set([...replaced.edited, ...replaced.deleted])
  const files = new Map(rules.files.filter(([path]) => !changed.has(path)))
  const edited = withSignatures(replaced.edited.filter(isIgnorePath), replaced)
  await readFiles(session, edited, (path, content) => files.set(path, content.toString()))
  return { ...rules, files: [...files] }
}

const findCreated = async (turn: Turn, tree: WorkTree, unfinished: readonly UnsavedEdits[], replaced: Replaced): Promise<Created> => {
  const { session, record } = turn
  if (unfinished.length === 0) return { files: new Map(), repositories: [], problem: null }
  const isRunning = (await session.facts).commands.some(({ kind }) => kind === 'returning')
  const current = ignoreRulesOf(tree)
  const earlier = [...unfinished.flatMap(({ rules }) => rules ?? []), await rulesInBox(turn, current, replaced)]
  const box = await listTree(session, tree, record.sent, { rules: { current, earlier } })
  const archives = new Map<string, Signature | null>()
  await session.list(unfinished.flatMap(({ paths = [] }) => paths).filter(isOwnPath), new Map(), archives)
  const installed = new Map(record.installedFiles)
  const files = new Map<string, Signature>()
  for (const [path, signature] of [...box.files, ...box.unreturnable, ...archives]) {
    if (signature === null || record.sent.has(path) || tree.files.has(path) || !(isRegular(signature) || isLink(signature))) continue
    if (installed.get(path) !== signature) files.set(path, signature)
  }
  const isEarlierProblem = box.hasKnownFolders && unfinished.every(({ before }) => before?.problem === box.problem)
  const listingProblem = box.problem === null || isEarlierProblem ? null : `the box could not be listed: ${box.problem}`
  return {
    files: mayHaveCreated(unfinished, files),
    repositories: box.repositories,
    problem: isRunning ? 'its command is still running' : listingProblem,
  }
}

/** @returns the paths in the box of which there is no copy, and the new files among them that are too large */
const copyResults = async (
  { session, pairing }: Turn,
  created: Created['files'],
  replaced: Replaced,
): Promise<Pick<SavedFiles, 'missing' | 'tooLarge'>> => {
  const { edited, deleted, archive } = replaced
  const names = [...edited, ...deleted.map((path) => `${path} (deleted)`), ...created.keys()]
  if (names.length === 0) return { missing: [], tooLarge: [] }
  const folder = newBackupFolder(pairing.keeping.backups)
  saveDeletions(folder, deleted)
  const files = new Map([...created, ...withSignatures(edited, replaced)])
  const { text, missing, tooLarge } = await saveFiles(session, files, folder, pairing.limitBytes ?? defaultLimitBytes)
  pairing.warn(`an unfinished --sync-back left these changes in the box, which were not applied here: ${someOf(names)}. ${text}`)
  return {
    missing: [...new Set(missing.map((path) => (created.has(path) ? path : (archive ?? path))))],
    tooLarge: tooLarge.filter((path) => created.has(path) && !isOwnPath(path)),
  }
}

/** Call it before the box changes. The edits of a `--sync-back` whose client lives are copied too, but its entry is left to that client. */
export const settleUnfinished = async (turn: Turn, tree: WorkTree, replaced: Replaced): Promise<void> => {
  const { unsaved, keeping, slug, warn } = turn.pairing
  if (replaced.archive !== undefined) await copyFailedDownloads(turn, withSignatures(replaced.edited, replaced), replaced.archive)
  const entries = unsaved.list().filter(isEditsEntry)
  if (entries.length === 0) return
  // A partial sync has not seen all the edits.
  const abandoned = turn.pairing.partial ? [] : (await unsaved.abandoned()).filter(isEditsEntry)
  const unfinished = abandoned.map(({ result }) => result).filter(({ state }) => state !== 'conflict')
  const left: string[] = []
  if (entries.some(({ result }) => result.state !== 'conflict')) {
    const { files, repositories, problem } = await findCreated(turn, tree, unfinished, replaced)
    const withCommits = new Set([...repositories, ...(replaced.hasCommits ? ['.git'] : [])])
    for (const text of await saveNewCommits(turn, tree, withCommits, keeping)) warn(text)
    const deleted = [...replaced.deleted]
    for (const [path, signature] of unfinished.length > 0 ? replaced.spared : []) {
      if (signature === null) deleted.push(path)
      else files.set(path, signature)
    }
    const uncopied = await copyResults(turn, files, { ...replaced, deleted })
    const mayDrop = uncopied.tooLarge.length > 0 && (await mayIgnoreResults(turn.pairing, turn.record, tree, unfinished))
    const dropped = new Set(mayDrop ? await ignoredIn(tree.root, tree.environment, uncopied.tooLarge) : [])
    const missing = uncopied.missing.filter((path) => !dropped.has(path))
    left.push(...(problem === null ? missing : [wholeTree, ...missing.filter(isOwnPath)]))
    if (unfinished.length > 0 && left.length > 0)
      warn(
        `the results of an earlier --sync-back stay unsaved, because ${problem ?? 'a copy is missing'}. ${copyUnsavedAdvice(slug, left)}`,
      )
  }
  for (const entry of abandoned) unsaved.update(entry, afterSync(entry.result, left))
}
