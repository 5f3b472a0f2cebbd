/** Tar streams, in which an Engine sends and receives folders. */
import { Header, Parser } from 'tar/core'

const block = 512

export interface TarEntry {
  name: string
  /** Null for all but a regular file of at most `mostBytes`. */
  text: string | null
}

/** @throws if the stream is truncated or is not a tar archive */
export async function* tarEntries(chunks: AsyncIterable<Buffer>, mostBytes = 0): AsyncGenerator<TarEntry> {
  const parser = new Parser({
    onwarn(code, message) {
      // Here this warning can only mean an archive without entries, which is an empty folder.
      if (code !== 'TAR_BAD_ARCHIVE') throw new Error(`the directory listing is not a tar archive: ${message}`)
    },
  })
  let file: { name: string; parts: Uint8Array[] } | null = null
  for await (const chunk of chunks) {
    parser.push(chunk)
    for (let event = parser.next(); event !== undefined; event = parser.next()) {
      if (event.type === 'end') return
      if (event.type === 'body') file?.parts.push(event.data)
      if (event.type === 'entryEnd' && file) yield { name: file.name, text: Buffer.concat(file.parts).toString() }
      if (event.type !== 'entry') continue
      const { path, type, size, ignore } = event.entry
      file = type === 'File' && size <= mostBytes && !ignore ? { name: path, parts: [] } : null
      if (file === null) yield { name: path, text: null }
    }
  }
  // Only the end block counts: `parser.end()` would accept a stream that was cut between two entries.
  throw new Error('the directory listing was truncated')
}

/** An archive of small files with short names, owned by root. */
export const tarOf = (files: Readonly<Record<string, string>>): Buffer => {
  const entries = Object.entries(files).flatMap(([path, text]) => {
    const [header, content] = [Buffer.alloc(block), Buffer.from(text)]
    new Header({ path, type: 'File', mode: 0o644, size: content.length }).encode(header)
    return [header, content, Buffer.alloc(-content.length & (block - 1))]
  })
  return Buffer.concat([...entries, Buffer.alloc(2 * block)])
}
