/** Reads files by path from a folder or a commit. No path may lead out of the tree. */
export interface FileTree {
  /** Its name in errors and output; never contains a credential. */
  readonly name: string
  /** @param within a folder that symlinks must not lead out of */
  read(path: string, within?: string): Promise<FileResult>
  /** The names directly in a folder. Those of subfolders end in `/`. */
  list(folder: string): Promise<ListResult>
}

export type ListResult = { ok: true; names: string[] } | { ok: false; message: string }

export type FileResult = { ok: true; bytes: Uint8Array } | { ok: false; message: string }

/** The size limit for one file. */
export const mostFileBytes = 4 * 1024 * 1024

/** Lists a folder from the paths of all files. `''` is the root. */
export const listAmong = (paths: Iterable<string>, folder: string): ListResult => {
  const prefix = folder === '' ? '' : `${folder}/`
  const inside = [...paths].filter((path) => path.startsWith(prefix))
  const names = new Set(inside.map((path) => path.slice(prefix.length).replace(/\/.*/s, '/')))
  return names.size === 0 ? { ok: false, message: 'folder not found' } : { ok: true, names: [...names] }
}

export const memoryTree = (name: string, files: ReadonlyMap<string, Uint8Array>): FileTree => ({
  name,
  async read(path) {
    const bytes = files.get(path)
    return bytes === undefined ? { ok: false, message: 'file not found' } : { ok: true, bytes }
  },
  list: async (folder) => listAmong(files.keys(), folder),
})
