import { posix } from 'node:path'

/** The normal form of a path below the working folder; null for any other path. */
export const relativePath = (path: string): string | null =>
  path === '' || path.startsWith('/') || path.split('/').includes('..') ? null : posix.normalize(path).replace(/\/$/, '')

export const isWithin = (path: string, folder: string): boolean => path === folder || path.startsWith(folder.replace(/\/?$/, '/'))

/** Whether the path is among Leasehold's own files, which a download brings only if it names them. */
export const isInState = (path: string): boolean => /(^|\/)\.leasehold-(tree|install)(\/|$)/.test(path)

/** Whether a download of `source`, a path or a pattern, brings the path. Both are absolute and normalized. */
export const isInDownload = (path: string, source: string): boolean => {
  if (isInState(path) && !isInState(source)) return false
  const pattern = source.replace(/\/\*\*$/, '')
  if (isWithin(path, pattern) || posix.matchesGlob(path, pattern)) return true
  return path !== '/' && isInDownload(posix.dirname(path), source)
}

/** @param downloads paths and patterns that are relative to the same folder as `path` */
export const isAmongDownloads = (downloads: readonly string[], path: string): boolean =>
  downloads.some((pattern) => isInDownload(posix.join('/', path), posix.join('/', pattern)))
