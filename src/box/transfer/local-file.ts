/** What a sync knows about a file on this machine, without reading it. */
import { constants, type Stats } from 'node:fs'

export interface LocalFile {
  size: number
  /** Null for a link. */
  modifiedMs: number | null
  /** Differs after any change to the content or the mode. Empty if the file is so new that a further change could keep its times. */
  version: string
  /** Where to read it, if that is not its path in the work tree. */
  source?: string
}

/** The coarsest timestamps of a file system. */
const resolutionMs = 2000

/** A small integer, which is much cheaper to format. It repeats after 12 days. */
const millis = (ms: number): number => ms & 0x3fff_ffff

export const localFile = ({ size, ino, mode, ctimeMs, mtimeMs }: Stats, nowMs: number): LocalFile => ({
  size,
  modifiedMs: (mode & constants.S_IFMT) === constants.S_IFLNK ? null : mtimeMs,
  // A template would keep its seven parts in memory, for every file.
  version: nowMs - ctimeMs < resolutionMs ? '' : [ino, size, millis(ctimeMs), millis(mtimeMs)].join(' '),
})
