/** Paths inside a repository or folder: relative, separated by `/`, and never leaving it. Symlinks are checked when files are read. */

/** Joins and normalizes. Null if the path is absolute, invalid or leaves the tree. `''` is the root. */
export const joinPath = (folder: string, path: string): string | null => {
  if (path.startsWith('/') || path.includes('\0') || path.includes('\\')) return null
  const parts: string[] = folder === '' ? [] : folder.split('/')
  for (const part of path.split('/')) {
    if (part === '' || part === '.') continue
    if (part !== '..') parts.push(part)
    else if (parts.pop() === undefined) return null
  }
  return parts.join('/')
}

/** `''` for a top-level file. */
export const folderOf = (path: string): string => path.slice(0, Math.max(0, path.lastIndexOf('/')))
