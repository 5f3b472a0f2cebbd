/** Compresses a transfer with the best program that both sides have. */
import { PassThrough, pipeline, Readable, type Transform } from 'node:stream'
import type { Shell } from '../script.ts'

export type Compression = 'zstd' | 'gzip' | 'none'

const zlib = () => process.getBuiltinModule('node:zlib')

/** Shell text that prints the box's compressors on one line. */
export const listCompressors = 'for tool in zstd gzip; do ! command -v $tool > /dev/null || printf "%s " $tool; done; echo'

/** @param listed the output of `listCompressors`. Node.js has zstd since 22.15. */
export const chooseCompression = ({ isLocal }: Shell, listed: string): Compression => {
  if (isLocal) return 'none'
  if (listed.includes('zstd') && 'createZstdCompress' in zlib()) return 'zstd'
  return listed.includes('gzip') ? 'gzip' : 'none'
}

/** Shell functions that apply the `Compression` in `$format`. Both replace their shell, so at the end of a pipe they need a subshell. */
export const compressionFunctions = `pack() { if [ "$format" = none ]; then exec cat; else exec "$format" -1c; fi; }
unpack() { if [ "$format" = none ]; then exec cat; else exec "$format" -dc; fi; }`

const chunkSize = 256 * 1024

export const compressor = (format: Compression): Transform => {
  if (format === 'none') return new PassThrough()
  const { constants, createGzip, createZstdCompress } = zlib()
  return format === 'gzip' ? createGzip() : createZstdCompress({ params: { [constants.ZSTD_c_compressionLevel]: 7 } })
}

/** A single batch is compressed at once, because setting up a stream takes longer than compressing a small edit. */
export const compressBatches = (format: Compression, batches: Generator<Buffer>): Iterable<Buffer> | AsyncIterable<Buffer> => {
  const head = [batches.next(), batches.next()].flatMap(({ done, value }) => (done ? [] : [value]))
  function* all(): Generator<Buffer> {
    yield* head
    yield* batches
  }
  if (head.length > 1) return pipeline(Readable.from(all(), { highWaterMark: 2 }), compressor(format), () => {})
  if (format === 'none') return head
  return head.map((batch) => (format === 'gzip' ? zlib().gzipSync(batch) : zlib().zstdCompressSync(batch)))
}

export const decompressor = (format: Compression): Transform => {
  if (format === 'none') return new PassThrough()
  return format === 'gzip' ? zlib().createGunzip({ chunkSize }) : zlib().createZstdDecompress({ chunkSize })
}
