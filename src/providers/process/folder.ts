/**
 * The folder of a box: `<dataFolder>/boxes/<ref>-<attempt number>`. It is built as `.making-…` and then renamed, so it appears atomically.
 * Before deletion it is renamed to `.removing-…`, which means that the box has no live process.
 */
import { execFile } from 'node:child_process'
import { closeSync, constants, fstatSync, openSync, readFileSync } from 'node:fs'
import { chmod, lstat, mkdir, open, readFile, readdir, rename, rm, rmdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { processAlive, processStart } from '../../lib/host.ts'
import { makeFolder } from '../../lib/make-folder.ts'
import { parseMapping } from '../../lib/mapping.ts'
import { type InitFacts, parseInitFile } from './identity.ts'
import { type BoxMode, errorCode } from './words.ts'

/** `box.json`: the facts that are fixed before a box's first process starts. No secrets. */
export interface BoxRecord {
  version: 1
  ref: string
  installation: string
  attemptNumber: number
  attemptToken: string
  /** The signed tag. Missing if the box was created without one. */
  mac?: string
  leaseID: string | null
  name: string
  project: string
  labels: Record<string, string>
  createdAt: string
  mode: BoxMode
  userNamespace: boolean
  bootID: string
  /** Inode of the PID namespace of the coordinator that made it. */
  observer?: string
  /** Of a direct box only: the folder that its guard reads. */
  guardFolder?: string
}

export interface Box {
  nativeId: string
  folder: string
  /** The folder has its removal name: its processes are verified dead, and it is being deleted. */
  removing: boolean
  record: BoxRecord
  /** Null until the first process has reported. */
  init: InitFacts | null
}

export type ReadBox = { kind: 'box'; box: Box } | { kind: 'none' } | { kind: 'damaged'; why: string }

export const boxesFolder = (dataFolder: string): string => join(dataFolder, 'boxes')
export const boxFolder = (dataFolder: string, nativeId: string): string => join(boxesFolder(dataFolder), nativeId)
const removingFolder = (dataFolder: string, nativeId: string): string => join(boxesFolder(dataFolder), `.removing-${nativeId}`)

const making = /^\.making-([a-z][a-z0-9]{11})-(\d+)-(\d+)-[0-9a-f]+$/

const parseRecord = (text: string): BoxRecord | null => {
  const value = parseMapping(text) as BoxRecord | null
  if (value === null) return null
  const texts = [value.ref, value.installation, value.attemptToken, value.mode]
  return value.version === 1 && texts.every((field) => typeof field === 'string' && field !== '') ? value : null
}

const readText = async (path: string): Promise<string | null> => {
  try {
    return await readFile(path, 'utf8')
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ENOTDIR') return null
    throw error
  }
}

/** A file that a command in the box may have replaced: a link is not followed, and a pipe is not waited for. Null unless it is a regular file that fits. */
export const readSmallFile = (path: string, mostBytes: number): string | null => {
  let file: number
  try {
    file = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  } catch {
    return null
  }
  try {
    const stat = fstatSync(file)
    return stat.isFile() && stat.size <= mostBytes ? readFileSync(file, 'utf8') : null
  } finally {
    closeSync(file)
  }
}

export const readInit = async (folder: string): Promise<InitFacts | null> => parseInitFile((await readText(join(folder, 'init'))) ?? '')

const exists = async (folder: string): Promise<boolean> => {
  try {
    await readdir(folder)
    return true
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ENOTDIR') return false
    throw error
  }
}

/** False for a link, or anything else in the place of a folder: it is never followed, and never deleted. True when nothing is there. */
export const isOwnFolder = async (folder: string): Promise<boolean> => {
  try {
    return (await lstat(folder)).isDirectory()
  } catch (error) {
    if (errorCode(error) === 'ENOENT' || errorCode(error) === 'ENOTDIR') return true
    throw error
  }
}

const foreign = (folder: string): string => `${folder} was replaced by a symlink or a file`
const refuseForeign = async (folder: string): Promise<void> => {
  if (!(await isOwnFolder(folder))) throw new Error(foreign(folder))
}

const readFolder = async (folder: string, nativeId: string, removing: boolean): Promise<ReadBox> => {
  if (!(await isOwnFolder(folder))) return { kind: 'damaged', why: foreign(folder) }
  const text = await readText(join(folder, 'box.json'))
  if (text === null) {
    // The record is deleted last, so an interrupted removal can leave only an empty folder without it.
    if (removing) await rmdir(folder).catch(() => undefined)
    return (await exists(folder)) ? { kind: 'damaged', why: `${folder} has no box.json` } : { kind: 'none' }
  }
  const record = parseRecord(text)
  if (record === null) return { kind: 'damaged', why: `${folder}/box.json is invalid` }
  if (`${record.ref}-${record.attemptNumber}` !== nativeId) return { kind: 'damaged', why: `${folder}/box.json belongs to another box` }
  return { kind: 'box', box: { nativeId, folder, removing, record, init: await readInit(folder) } }
}

/** Throws only when the folder can't be read at all: a failed read is never emptiness. */
export const readBox = async (dataFolder: string, nativeId: string): Promise<ReadBox> => {
  const box = await readFolder(boxFolder(dataFolder, nativeId), nativeId, false)
  return box.kind === 'none' ? readFolder(removingFolder(dataFolder, nativeId), nativeId, true) : box
}

/**
 * The native ids of all boxes of a ref, including those being deleted. Also deletes half-built folders of dead creators: nothing ever
 * starts in one, so they are not resources.
 */
export const listBoxes = async (dataFolder: string, ref: string): Promise<string[]> => {
  let names: string[]
  try {
    names = await readdir(boxesFolder(dataFolder))
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return []
    throw error
  }
  const found = new Set<string>()
  for (const name of names) {
    const nativeId = name.replace(/^\.removing-/, '')
    if (nativeId.startsWith(`${ref}-`) && /^\d+$/.test(nativeId.slice(ref.length + 1))) found.add(nativeId)
    const [, owner, pid, start] = making.exec(name) ?? []
    if (owner === ref && pid && start && !processAlive(Number(pid), start)) {
      await rm(join(boxesFolder(dataFolder), name), { recursive: true, force: true })
    }
  }
  return [...found].toSorted()
}

/** Creates a folder with mode 0700 to build a box in, named after the creating process. */
export const makeScratch = async (dataFolder: string, ref: string, unique: string): Promise<string> => {
  makeFolder(boxesFolder(dataFolder), 0o700)
  const scratch = join(boxesFolder(dataFolder), `.making-${ref}-${process.pid}-${processStart(process.pid)}-${unique}`)
  await mkdir(scratch, { mode: 0o700 })
  return scratch
}

/** Gives a built folder its name. False when a box of that name is already there, or being deleted. */
export const publish = async (dataFolder: string, scratch: string, nativeId: string): Promise<boolean> => {
  if (await exists(removingFolder(dataFolder, nativeId))) return false
  try {
    // Never replaces a box: a folder can take the place of an empty one only.
    await rename(scratch, boxFolder(dataFolder, nativeId))
    return true
  } catch (error) {
    if (errorCode(error) === 'ENOTEMPTY' || errorCode(error) === 'EEXIST') return false
    throw error
  }
}

/** Writes a file that must outlive a power cut. */
export const writeDurably = async (path: string, text: string): Promise<void> => {
  const file = await open(path, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL, 0o600)
  try {
    await file.writeFile(text)
    await file.datasync()
  } finally {
    await file.close()
  }
}

/** Replaces a file in one step, so that a reader sees the old or the new text. */
export const replaceFile = async (path: string, text: string, unique: string): Promise<void> => {
  await writeFile(`${path}.${unique}`, text, { mode: 0o600 })
  await rename(`${path}.${unique}`, path)
}

/** Takes the claim before the box's first process does: then it will never start. False when it was taken. */
export const takeClaim = async (folder: string): Promise<boolean> => {
  try {
    await writeFile(join(folder, 'claim'), '', { flag: 'wx', mode: 0o600 })
    return true
  } catch (error) {
    if (errorCode(error) === 'EEXIST') return false
    throw error
  }
}

/** A box's files may be deeper than the path limit. The system's `rm` descends by handles, and does not follow links. */
const removeTree = async (path: string, signal: AbortSignal): Promise<void> => {
  try {
    await rm(path, { recursive: true, force: true, maxRetries: 2 })
  } catch (error) {
    if (errorCode(error) !== 'ENAMETOOLONG') throw error
    await promisify(execFile)('rm', ['-rf', '--', path], { signal })
  }
}

/** Follows no link, and leaves the modes of files alone, because they may have hard links outside the box. */
const makeFoldersWritable = async (folder: string, signal: AbortSignal): Promise<void> => {
  signal.throwIfAborted()
  try {
    await chmod(folder, 0o700)
    const entries = await readdir(folder, { withFileTypes: true })
    for (const entry of entries) if (entry.isDirectory()) await makeFoldersWritable(join(folder, entry.name), signal)
  } catch (error) {
    // The failed `rm` may still be deleting other branches.
    if (errorCode(error) !== 'ENOENT') throw error
  }
}

/** Deletes an entry of a box's folder, also if a command left read-only folders, as Go's module cache does. */
export const deleteTree = async (path: string, signal: AbortSignal): Promise<void> => {
  try {
    await removeTree(path, signal)
  } catch (error) {
    if (errorCode(error) !== 'EACCES') throw error
    await makeFoldersWritable(dirname(path), signal)
    await removeTree(path, signal)
  }
}

/**
 * Deletes the folder of a box without live processes. The record is deleted last, so an interrupted deletion can still be identified.
 * Throws `signal.reason` between entries, and throws if the folder was replaced by a link.
 */
export const deleteFolder = async (dataFolder: string, box: Box, signal: AbortSignal): Promise<void> => {
  const removing = removingFolder(dataFolder, box.nativeId)
  const last = ['init', 'box.json']
  let names: string[]
  try {
    await refuseForeign(box.removing ? removing : box.folder)
    if (!box.removing) await rename(box.folder, removing)
    await refuseForeign(removing)
    names = await readdir(removing)
  } catch (error) {
    // Someone else deleted it first, or two removals ran at once.
    if (errorCode(error) === 'ENOENT') return
    throw error
  }
  for (const name of names) {
    signal.throwIfAborted()
    if (!last.includes(name)) await deleteTree(join(removing, name), signal)
  }
  for (const name of last) await rm(join(removing, name), { force: true })
  await rm(removing, { recursive: true, force: true })
}
