import { Writable } from 'node:stream'

export interface Tail {
  stream: Writable
  text(): string
  /** Whether earlier bytes were dropped. */
  isCut(): boolean
}

/** Keeps the last bytes that are written to its stream. */
export const keepTail = (mostBytes: number): Tail => {
  let chunks: Buffer[] = []
  let [kept, total] = [0, 0]
  const last = (): Buffer => Buffer.concat(chunks).subarray(Math.max(0, kept - mostBytes))
  const stream = new Writable({
    write(chunk: Buffer, _encoding, done) {
      chunks.push(chunk)
      kept += chunk.length
      total += chunk.length
      if (kept > 2 * mostBytes) {
        chunks = [last()]
        kept = mostBytes
      }
      done()
    },
  })
  return { stream, text: () => last().toString(), isCut: () => total > mostBytes }
}
