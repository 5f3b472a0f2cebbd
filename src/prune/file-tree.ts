/** Reads files by path from a folder or a commit. No path may lead out of the tree. */
export interface FileTree {
  /** Its name in errors and output; never contains a credential. */
  readonly name: string
  read(path: string): Promise<FileResult>
}

export type FileResult = { ok: true; bytes: Uint8Array } | { ok: false; message: string }

/** The size limit for one file. */
export const mostFileBytes = 4 * 1024 * 1024

export { decodeText as textOf } from '../lib/text.ts'
