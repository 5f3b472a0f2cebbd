/**
 * Turns on Node's compile cache, and exports the folder for compiled code: null if there is no safe one.
 * NODE_COMPILE_CACHE would do the same, but every command in a box would inherit it.
 * Whoever can write to the folder can make Leasehold run code, so only this user may (`sudo` keeps HOME on some systems).
 */
const { mkdirSync, statSync } = require('node:fs')
const { enableCompileCache } = require('node:module')
const { homedir } = require('node:os')
const path = require('node:path')

exports.folder = null
try {
  const folder = path.join(process.env.XDG_CACHE_HOME || path.join(homedir(), '.cache'), 'leasehold', 'compiled')
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const { uid, mode } = statSync(folder)
  if (uid === process.getuid() && (mode & 0o022) === 0) {
    enableCompileCache(folder)
    exports.folder = folder
  }
} catch {
  // Without a cache everything works, only slower.
}
