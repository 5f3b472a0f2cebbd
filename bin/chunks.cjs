/**
 * Loads the chunks in dist/command, each a function around a CommonJS module, with the code that V8 compiled for them in earlier runs. Node's own cache is saved before
 * a module runs, so it lacks every function that is called later. This one is saved at exit.
 *
 * A cache file has a checksum, a byte that says whether the code has stopped growing, and V8's data. The checksum covers the chunk's
 * source too, because V8 compares only its length, and it is verified first, because V8 crashes on damaged data.
 */
const fs = require('node:fs')
const path = require('node:path')
const { Script } = require('node:vm')
const { crc32 } = require('node:zlib')
const cache = require('./cache.cjs')

const chunksFolder = path.join(__dirname, '..', 'dist', 'command')
const cacheFolder = cache.folder && path.join(cache.folder, `command-${process.version}-${process.arch}-${crc32(chunksFolder)}`)

const checksumBytes = 4
const headerBytes = 8
/** A run that adds less than this share of code ends the saving, which takes time too. */
const leastGrowth = 0.01
/** Saving resumes after this time, because the user's commands may have changed. */
const settledMs = 3600_000

const chunks = new Map()

/** @returns null if the file is missing, damaged or for another source */
const readCache = (name, sourceChecksum) => {
  try {
    const file = path.join(cacheFolder, name)
    const bytes = fs.readFileSync(file)
    if (bytes.readUInt32LE(0) !== crc32(bytes.subarray(checksumBytes), sourceChecksum)) return null
    const isRecent = Math.abs(Date.now() - fs.statSync(file).mtimeMs) < settledMs
    return { data: bytes.subarray(headerBytes), isSettled: bytes[checksumBytes] === 1 && isRecent }
  } catch {
    return null
  }
}

const writeCache = (name, { script, sourceChecksum, cached }) => {
  const earlier = cached?.data ?? Buffer.alloc(0)
  const latest = script.createCachedData()
  // In a long run, V8 discards the code that it has not used lately.
  const bytes = Buffer.concat([Buffer.alloc(headerBytes), latest.length < earlier.length ? earlier : latest])
  bytes[checksumBytes] = latest.length < earlier.length * (1 + leastGrowth) ? 1 : 0
  bytes.writeUInt32LE(crc32(bytes.subarray(checksumBytes), sourceChecksum))
  const temporary = path.join(cacheFolder, `${name}.${process.pid}`)
  fs.writeFileSync(temporary, bytes, { mode: 0o600, flag: 'wx' })
  fs.renameSync(temporary, path.join(cacheFolder, name))
}

const saveCaches = () => {
  if ([...chunks.values()].every(({ cached }) => cached?.isSettled)) return
  try {
    fs.mkdirSync(cacheFolder, { recursive: true, mode: 0o700 })
    const current = new Set(fs.readdirSync(chunksFolder))
    // These are from an earlier version, or from a write that was interrupted.
    for (const name of fs.readdirSync(cacheFolder)) if (!current.has(name)) fs.rmSync(path.join(cacheFolder, name), { force: true })
    for (const [name, chunk] of chunks) writeCache(name, chunk)
  } catch {
    // The next run compiles the code again.
  }
}

const requireInChunk = (id) => (id.startsWith('./') ? loadChunk(id.slice(2)) : require(id))
const importInChunk = (id) => import(id)

/** @returns the chunk's exports */
const loadChunk = (name) => {
  if (chunks.has(name)) return chunks.get(name).module.exports
  const filename = path.join(chunksFolder, name)
  const source = fs.readFileSync(filename)
  const sourceChecksum = crc32(source)
  const cached = cacheFolder && readCache(name, sourceChecksum)
  const script = new Script(source.toString(), { filename, cachedData: cached?.data })
  const module = { exports: {} }
  chunks.set(name, { module, script, sourceChecksum, cached: script.cachedDataRejected ? null : cached })
  try {
    script.runInThisContext({ displayErrors: false })(module, module.exports, requireInChunk, importInChunk, filename)
  } catch (error) {
    // A second import must fail too, and not get half of the exports.
    chunks.delete(name)
    throw error
  }
  return module.exports
}

if (cacheFolder) process.once('exit', saveCaches)

exports.loadChunk = loadChunk
