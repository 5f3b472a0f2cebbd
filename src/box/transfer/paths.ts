import { posix } from 'node:path'

/** The normal form of a path below the working folder; null for any other path. */
export const relativePath = (path: string): string | null =>
  path === '' || path.startsWith('/') || path.split('/').includes('..') ? null : posix.normalize(path).replace(/\/$/, '')

export const isWithin = (path: string, folder: string): boolean => path === folder || path.startsWith(folder.replace(/\/?$/, '/'))
