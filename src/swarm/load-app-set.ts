/** Loads the app set from a file, a folder that another process publishes to, or a repository. */
import { createHash } from 'node:crypto'
import { basename, dirname } from 'node:path'
import { decodeText } from '../lib/decode-text.ts'
import { readAppSet, type AppSet } from './model/app-set.ts'
import { faultOf, inOrder, type Fault } from '../lib/yaml/fault.ts'
import { readReleaseFile, type ReleaseEntry } from './model/release-file.ts'
import type { Document } from '../lib/yaml/document.ts'
import type { FileTree } from './file-tree.ts'
import { folderTree } from './folder-tree.ts'
import type { Repository } from './git/repository.ts'
import type { Loaded } from './last-good.ts'
import { loadYaml } from '../lib/yaml/parse.ts'

/** This comes from the installation's settings, so no repository can change it. */
export type AppSetPlace =
  | { mode: 'file'; path: string }
  | { mode: 'folder'; folder: string; path: string }
  | { mode: 'git'; repository: Repository; name: string; revision: string; path: string }

export interface LoadedAppSet {
  appSet: AppSet
  /** The commit that it was read from; null for a file or folder. */
  commit: string | null
}

/** `path` is absolute in mode `file`, and otherwise relative to the folder or repository. */
export const loadAppSet = async (place: AppSetPlace): Promise<Loaded<LoadedAppSet>> => {
  if (place.mode === 'file') return await loadFrom(folderTree(dirname(place.path)), basename(place.path), place.path, null)
  if (place.mode === 'folder') return await loadFrom(folderTree(place.folder), place.path, place.path, null)
  const fetched = await place.repository.fetch(place.revision)
  if (!fetched.ok) return { ok: false, faults: [faultOf(place.path, `${place.name} at ${place.revision}: ${fetched.message}`)] }
  return await loadFrom(fetched.tree, place.path, place.path, fetched.commit)
}

const loadFrom = async (tree: FileTree, path: string, called: string, commit: string | null): Promise<Loaded<LoadedAppSet>> => {
  const read = await readDocument(tree, path, called)
  if (!read.ok) return read
  const result = readAppSet(read.document)
  return result.ok
    ? { ok: true, value: { appSet: result.appSet, commit }, digest: read.digest }
    : { ok: false, faults: inOrder(result.faults) }
}

type DocumentResult = { ok: true; document: Document; digest: string } | { ok: false; faults: Fault[] }

const readDocument = async (tree: FileTree, path: string, called: string): Promise<DocumentResult> => {
  const file = await tree.read(path)
  if (!file.ok) return { ok: false, faults: [faultOf(called, file.message)] }
  const parsed = await loadYaml(called, decodeText(file.bytes))
  return parsed.ok ? { ok: true, document: parsed.document, digest: createHash('sha256').update(file.bytes).digest('hex') } : parsed
}

export type LoadedReleases = { ok: true; document: Document; releases: ReleaseEntry[] } | { ok: false; faults: Fault[] }

/** Loads an application's release file from its repository's tree. */
export const loadReleases = async (tree: FileTree, path: string): Promise<LoadedReleases> => {
  const read = await readDocument(tree, path, path)
  return read.ok ? releasesIn(read.document, path) : read
}

/** @param path the file that the document's paths are relative to; `''` for the repository's root */
export const releasesIn = (document: Document, path: string): LoadedReleases => {
  const result = readReleaseFile(document, path)
  return result.ok ? { ok: true, document, releases: result.releases } : { ok: false, faults: inOrder(result.faults) }
}
