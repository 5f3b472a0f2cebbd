/** Tar streams, in which an Engine sends and receives folders. */

const block = 512

const textAt = (header: Buffer, at: number, length: number): string => {
  const field = header.subarray(at, at + length)
  const end = field.indexOf(0)
  return field.subarray(0, end === -1 ? length : end).toString()
}

const sizeAt = (header: Buffer): number => {
  // Large ones in base 256, marked by the highest bit.
  if (((header[124] ?? 0) & 0x80) !== 0) return Number(header.readBigUInt64BE(128))
  return Number.parseInt(textAt(header, 124, 12).trim() || '0', 8)
}

export interface TarEntry {
  name: string
  /** Null for all but a regular file of at most `mostBytes`. */
  text: string | null
}

/** Skips extended headers (x, g, L, K), so long names are truncated. @throws if the stream is truncated or is not a tar archive */
export async function* tarEntries(chunks: AsyncIterable<Buffer>, mostBytes = 0): AsyncGenerator<TarEntry> {
  let held: Buffer = Buffer.alloc(0)
  let skip = 0
  for await (const chunk of chunks) {
    held = held.length === 0 ? chunk : Buffer.concat([held, chunk])
    for (;;) {
      const skipped = Math.min(skip, held.length)
      skip -= skipped
      held = held.subarray(skipped)
      if (skip > 0 || held.length < block) break
      const header = held.subarray(0, block)
      if (header.every((byte) => byte === 0)) return
      const size = sizeAt(header)
      if (!(size >= 0)) throw new Error('the directory listing is not a tar archive')
      const type = String.fromCharCode(header[156] ?? 0)
      const wanted = type === '0' && size <= mostBytes
      if (wanted && held.length < block + size) break
      skip = block + Math.ceil(size / block) * block
      if (!'xgLK'.includes(type)) yield { name: textAt(header, 0, 100), text: wanted ? held.toString('utf8', block, block + size) : null }
    }
  }
  throw new Error('the directory listing was truncated')
}

/** An archive of small files with short names, owned by root. */
export const tarOf = (files: Readonly<Record<string, string>>): Buffer => {
  const entries = Object.entries(files).flatMap(([name, text]) => {
    const [header, content] = [Buffer.alloc(block), Buffer.from(text)]
    const octal = (value: number, at: number, digits: number): number => header.write(`${value.toString(8).padStart(digits, '0')}\0`, at)
    header.write(name)
    octal(0o644, 100, 7)
    octal(content.length, 124, 11)
    header.write('        0', 148)
    const checksum = header.reduce((sum, byte) => sum + byte, 0)
    octal(checksum, 148, 6)
    return [header, content, Buffer.alloc(-content.length & (block - 1))]
  })
  return Buffer.concat([...entries, Buffer.alloc(2 * block)])
}
