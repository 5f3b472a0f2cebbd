/** Writes the tar stream of a sync, and hashes exactly the bytes that it sends. */
import { createHash } from 'node:crypto'
import { closeSync, constants, fstatSync, lstatSync, openSync, readlinkSync, readSync } from 'node:fs'

const block = 512
const chunkBytes = 1024 * 1024

const zeros = Buffer.alloc(block)
const padding = (size: number): Buffer => zeros.subarray(0, -size & (block - 1))

/** GNU's format for long names, which BusyBox and bsdtar read too. The time is 0, because the box sets its own. */
const header = (name: Buffer, type: string, mode: number, size: number, target: Buffer = Buffer.alloc(0)): Buffer => {
  const own = Buffer.alloc(block)
  const octal = (value: number, at: number, digits: number): number => own.write(value.toString(8).padStart(digits, '0'), at, 'latin1')
  name.copy(own, 0, 0, 100)
  for (const at of [108, 116]) octal(0, at, 7)
  octal(mode, 100, 7)
  if (size < 8 ** 11) octal(size, 124, 11)
  else own.fill(0x80, 124, 125).writeBigUInt64BE(BigInt(size), 128)
  octal(0, 136, 11)
  own.write(`        ${type}`, 148, 'latin1')
  target.copy(own, 157, 0, 100)
  own.write('ustar  ', 257, 'latin1')
  let sum = 0
  for (let at = 0; at < 265; at += 1) sum += own[at] as number
  own[148 + octal(sum, 148, 6)] = 0
  if (name.length < 100 && target.length < 100) return own
  const long = (text: Buffer, kind: string): Buffer[] =>
    text.length < 100 ? [] : [header(Buffer.from('././@LongLink'), kind, 0, text.length + 1), text, Buffer.of(0), padding(text.length + 1)]
  return Buffer.concat([...long(target, 'K'), ...long(name, 'L'), own])
}

/** With `./`, no name can be read as an option. */
const nameOf = (path: string): Buffer => Buffer.from(`./${path}`)

export const folderEntry = (path: string, mode = 0o755): Buffer => header(nameOf(`${path}/`), '5', mode, 0)

export const endOfArchive = Buffer.alloc(2 * block)

export const textEntry = (path: string, content: Buffer): Buffer =>
  Buffer.concat([header(nameOf(path), '0', 0o600, content.length), content, padding(content.length)])

const lfsPointer = 'version https://git-lfs.github.com/spec/v1\n'

/** Whether the file with this hash is a Git LFS pointer instead of the content that it stands for. */
export const isLfsPointer = (hash: string): boolean => hash.startsWith('lfs:')

/**
 * Yields the entry of a file or link.
 * @param modeFor turns a file's mode into the one to send
 * @returns the hash of its content and mode; null if it no longer exists
 */
export function* fileEntry(path: string, source: string, modeFor = (mode: number): number => mode): Generator<Buffer, string | null> {
  const hash = createHash('sha1')
  const found = lstatSync(source, { throwIfNoEntry: false })
  if (found?.isSymbolicLink()) {
    const target = readlinkSync(source, 'buffer')
    yield header(nameOf(path), '2', 0o777, 0, target)
    return `link:${hash.update(target).digest('base64')}`
  }
  if (!found?.isFile()) return null
  const descriptor = openSync(source, constants.O_RDONLY | constants.O_NOFOLLOW)
  try {
    const { size, mode } = fstatSync(descriptor)
    // A file that its owner cannot write is still replaced, because tar deletes it first.
    yield header(nameOf(path), '0', modeFor(mode & 0o777), size)
    let kind = ''
    for (let left = size; left > 0;) {
      const buffer = Buffer.allocUnsafe(Math.min(left, chunkBytes))
      const chunk = buffer.subarray(0, readSync(descriptor, buffer))
      if (chunk.length === 0) throw new Error(`${source} was truncated while it was read; retry`)
      if (size < 1024 && chunk.toString('latin1', 0, lfsPointer.length) === lfsPointer) kind = 'lfs:'
      hash.update(chunk)
      left -= chunk.length
      yield chunk
    }
    yield padding(size)
    return `${kind}${(mode & 0o777).toString(8)}:${hash.digest('base64')}`
  } finally {
    closeSync(descriptor)
  }
}

export const hashOf = (source: string): string | null => {
  const entry = fileEntry('', source)
  for (;;) {
    const { done, value } = entry.next()
    if (done) return value
  }
}

/** The hash that `fileEntry` gives a file with this mode and content, or a link with this target. */
export const hashContent = (mode: number | 'link', content: Buffer): string =>
  `${mode === 'link' ? mode : mode.toString(8)}:${createHash('sha1').update(content).digest('base64')}`

/** Like `hashContent`, for a regular file of any size. */
export const hashStream = async (mode: number, content: AsyncIterable<Buffer>): Promise<string> => {
  const hash = createHash('sha1')
  for await (const chunk of content) hash.update(chunk)
  return `${mode.toString(8)}:${hash.digest('base64')}`
}

/** Joins small chunks, because each write to a compressor is a round trip to another thread. */
export function* batched(chunks: Iterable<Buffer>): Generator<Buffer> {
  let [batch, bytes] = [[] as Buffer[], 0]
  for (const chunk of chunks) {
    batch.push(chunk)
    bytes += chunk.length
    if (bytes < chunkBytes / 4) continue
    yield Buffer.concat(batch)
    ;[batch, bytes] = [[], 0]
  }
  yield Buffer.concat(batch)
}
