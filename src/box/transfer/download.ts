/** `--download`: copies paths out of a box. The box is not trusted: only regular files and folders below the requested paths are written. */
import { existsSync, readdirSync, realpathSync, rmdirSync, writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import type { EntryData } from 'tar'
import { counted, someOf } from '../../lib/counted.ts'
import { makeFolder } from '../../lib/make-folder.ts'
import { type Stamp, stampOf } from '../../model/repo/job-files.ts'
import { isCovered } from '../../model/repo/sync.ts'
import { checkDestination, confinedAdvice, isInGitFolder, isInWorkTree, type Confinement } from './confine.ts'
import { findOnBox, type Found, packOnBox } from './download-steps.ts'
import type { Shell } from '../script.ts'
import { type Delivery, protectDestination, type Protection } from '../tree/protect.ts'
import { isStaged } from './merge.ts'
import { isInState, isWithin, relativePath } from './paths.ts'
import { afterChanges, type Transferred } from './report.ts'
import { moveIntoPlace, nameChecker, withStage } from './stage.ts'
import { type Unpacked, unpackInto } from './unpack.ts'

export const isSame = (a: string, b: string): boolean => existsSync(a) && existsSync(b) && realpathSync(a) === realpathSync(b)

/** Keeps a new download folder out of commits and of the next `--sync`. An empty one is deleted. A downloaded file is never changed. */
export const hideFromGit = (folder: string, warn: (text: string) => void): void => {
  if (!existsSync(folder)) return
  const names = readdirSync(folder)
  if (names.length === 0) rmdirSync(folder)
  else if (!names.includes('.gitignore')) writeFileSync(join(folder, '.gitignore'), '*\n')
  else warn(`git and --sync do not ignore ${folder}, because it has a downloaded .gitignore; move the folder before you commit or sync`)
}

/** Drops `.` and `..`, which a shell matches with `.*`. @throws if the box names a path that was not requested */
const checked = (found: readonly Found[], requests: readonly string[]): Found[] => {
  const known = new Set(requests)
  return found.flatMap((one) => {
    const { request } = one
    const path = relativePath(one.path)
    if (path !== request && /(^|\/)\.\.(\/|$)|\/\.$/.test(one.path)) return []
    const pattern = request === '**' ? '.' : request.replace(/\/\*\*$/, '')
    if (path === null || !known.has(request) || !(path === request || path === pattern || posix.matchesGlob(path, pattern)))
      throw new Error(`the box sent ${one.path}, which was not requested`)
    return [{ ...one, path }]
  })
}

interface Saved {
  files: Set<string>
  /** Of each file that has arrived, even if it was not delivered. */
  stamps: Map<string, Stamp>
  folders: Set<string>
  /** The reason for each path that was not saved, or not whole. */
  skipped: Map<string, string>
  checkName: (path: string) => void
  /** Takes the paths that must not be delivered out of a staged archive. */
  protect: (staged: Pick<Delivery, 'stage' | 'files' | 'folders'>) => Promise<void>
}

/** Nothing reaches `folder` unless the whole archive has arrived. @returns the links that the archive listed */
const extractInto = async (
  { folder, stage, isConfined }: { folder: string; stage: string; isConfined: boolean },
  input: AsyncIterable<Uint8Array>,
  tops: ReadonlySet<string>,
  saved: Saved,
): Promise<string[]> => {
  const [files, folders, links] = [new Set<string>(), new Set<string>(), [] as string[]]
  const wanted = (name: string): string | null => {
    const path = relativePath(name)
    return path !== null && isCovered(path, tops) ? path : null
  }
  const namesState = [...tops].some(isInState)
  const choose = ({ path: name, type, linkpath = '', size, mtime }: EntryData): Unpacked | null => {
    const path = wanted(name)
    if (path === null) throw new Error(`the box sent ${name}, which was not requested`)
    if (isStaged(path) || (isInState(path) && !namesState)) return null
    if (isConfined && isInGitFolder(path)) {
      saved.skipped.set(path, `inside .git; ${confinedAdvice}`)
      return null
    }
    saved.checkName(path)
    if (type === 'Directory') {
      folders.add(path)
      return { kind: 'folder', path }
    }
    const target = type === 'Link' ? (wanted(linkpath) ?? '') : ''
    if (type === 'File' || files.has(target)) {
      files.add(path)
      saved.stamps.set(path, saved.stamps.get(target) ?? stampOf(size, Number(mtime)))
      return type === 'File' ? { kind: 'file', path } : { kind: 'hard-link', path, target }
    }
    // A hard link that is left refers to a symbolic link or a special file.
    if (type === 'SymbolicLink' || type === 'Link') links.push(path)
    else saved.skipped.set(path, 'a special file')
    return null
  }
  await unpackInto(stage, input, choose)
  const arrived = [...folders, ...files]
  await saved.protect({ stage, files, folders })
  try {
    moveIntoPlace(stage, folder, { files, folders, isWholeStage: files.size + folders.size === arrived.length })
  } catch (error) {
    for (const path of files) if (!existsSync(join(stage, path))) saved.files.add(path)
    throw error
  }
  for (const path of files) saved.files.add(path)
  // A path that was spared on purpose is not missing.
  for (const path of arrived) if (!files.has(path)) saved.folders.add(path)
  return links
}

/**
 * A requested path is followed if it is a link. Below it, a link to a file is saved as that file. A link to a folder is followed only within
 * the working folder, and only if that folder is not saved anyway, which also ends every cycle.
 * @param requests results of `relativePath`
 * @returns also the requests of which nothing was saved: `missing` with the reason, and `unsaved` as they were given. `absent`: those
 * of them that match nothing in the box.
 * `isWhole`: no file changed while it was read
 */
export const download = async (
  box: Shell,
  requests: readonly string[],
  folder: string,
  {
    caller = '--download',
    sharesFiles = false,
    confinement,
    protection,
    onAbsent,
  }: {
    caller?: '--download' | 'cp'
    sharesFiles?: boolean
    confinement?: Confinement | undefined
    protection?: Protection | undefined
    /** Gets `absent` early, so that the caller has it even if the transfer fails. */
    onAbsent?: (requests: string[]) => void
  } = {},
): Promise<
  Transferred & {
    files: number
    paths: string[]
    stamps: [string, Stamp][]
    missing: string[]
    unsaved: string[]
    absent: string[]
    hasMatch: boolean
    isWhole: boolean
  }
> => {
  const { found, home, compression } = await findOnBox(box, [...new Set(requests)])
  const requested = checked(found, requests)
  const absent = requests.filter((request) => !requested.some((one) => one.request === request))
  onAbsent?.(absent)
  const warnings = new Set<string>()
  const followed = new Set<string>()
  const protect: Saved['protect'] = async (staged) => {
    if (!protection) return
    for (const text of await protectDestination({ ...staged, folder, requested, links: followed }, protection)) warnings.add(text)
  }
  const saved: Saved = {
    files: new Set(),
    stamps: new Map(),
    folders: new Set(),
    skipped: new Map(),
    checkName: nameChecker(folder),
    protect,
  }
  const fail = (error: unknown): never => {
    throw protection ? afterChanges(error, [...saved.files], warnings) : error
  }
  const packed: string[] = []
  let wasChanging = false
  if (confinement) checkDestination(folder, confinement)
  const isOutside = (path: string): boolean =>
    sharesFiles && confinement?.reads === 'work-tree' && !isInWorkTree(join(home, path), confinement)
  makeFolder(folder)
  for (const { path } of requested) saved.checkName(path)
  // Extracting a file onto itself would corrupt it.
  const inPlace = new Set(requested.map(({ path }) => path).filter((path) => sharesFiles && isSame(join(home, path), join(folder, path))))
  for (const path of inPlace) saved.folders.add(path)
  const wanted = requested.filter(({ path }) => !inPlace.has(path))
  for (let next = wanted.toSorted((a, b) => a.path.length - b.path.length), isFirst = true; next.length > 0; isFirst = false) {
    const [files, folders, links] = [new Set<string>(), new Set<string>(), [] as string[]]
    for (const { path, kind, real } of next) {
      if (kind === 'dangling') saved.skipped.set(path, 'a link without a target')
      else if (kind === 'special') saved.skipped.set(path, 'a special file')
      else if (isOutside(path)) saved.skipped.set(path, `outside the work tree; ${confinedAdvice}`)
      else if (isCovered(path, folders)) continue
      else if (kind === 'file') files.add(path)
      else if (isFirst || requested.some((one) => isWithin(one.path, path))) packed.push((folders.add(path), real))
      else if (packed.some((one) => isWithin(real, one))) saved.skipped.set(path, 'a link to a folder that was saved under its own name')
      else if (isWithin(real, home) && !packed.some((one) => isWithin(one, real))) packed.push((folders.add(path), real))
      else saved.skipped.set(path, `a link to the folder ${real}; pass it to ${caller} to follow it`)
    }
    // With a final `/.`, tar enters a link to a folder.
    const archives = [
      [files, [...files], 'follow'],
      [folders, [...folders].map((path) => `${path}/.`), 'list'],
    ] as const
    for (const [tops, paths, mode] of archives) {
      const fetch = (stage: string) =>
        packOnBox(box, paths, { compression, links: mode }, async (input) => {
          for (const link of await extractInto({ folder, stage, isConfined: confinement !== undefined }, input, tops, saved))
            links.push(link)
        })
      for (const [name, why] of paths.length === 0 ? [] : await withStage(folder, fetch).catch(fail)) {
        const path = relativePath(name) ?? name
        wasChanging ||= saved.files.has(path)
        if (!saved.folders.has(path) && !isStaged(path)) saved.skipped.set(path, why)
      }
    }
    const unseen = links.filter((path) => !files.has(path) && !folders.has(path))
    for (const path of unseen) saved.skipped.set(path, 'deleted while it was read')
    next = checked((await findOnBox(box, unseen).catch(fail)).found, unseen).filter(({ path, request }) => path === request)
    for (const { path } of next) {
      saved.skipped.delete(path)
      followed.add(path)
    }
  }
  const skipped = [...saved.skipped].map(([path, why]) => `${path} (${why})`)
  if (skipped.length > 0) warnings.add(`${caller} skipped or only partly saved: ${someOf(skipped)}`)
  return {
    files: saved.files.size,
    paths: [...saved.files],
    stamps: [...saved.stamps].filter(([path]) => saved.files.has(path)),
    summary: `downloaded ${counted(saved.files.size, 'file')} to ${folder}${inPlace.size === 0 ? '' : `; ${counted(inPlace.size, 'path is', 'paths are')} already there`}`,
    warnings: [...warnings],
    missing: [...new Set(requests)].flatMap((request) => whyMissing(request, requested, saved)),
    isWhole: !wasChanging,
    hasMatch: requested.length > 0,
    absent,
    unsaved: requests.filter((request) => whyMissing(request, requested, saved).length > 0),
  }
}

/** An empty folder is a result. One that holds only what was skipped is not. */
const whyMissing = (request: string, requested: readonly Found[], { files, folders, skipped }: Saved): string[] => {
  const tops = new Set(requested.filter((one) => one.request === request).map(({ path }) => path))
  const hasAny = (paths: Iterable<string>): boolean => [...paths].some((path) => isCovered(path, tops))
  if (tops.size === 0) return [`${request}: ${/[*?[]/.test(request) ? 'nothing matches this pattern' : 'No such file or directory'}`]
  return hasAny(files) || (hasAny(folders) && !hasAny(skipped.keys())) ? [] : [`${request}: it contains nothing that can be saved`]
}
