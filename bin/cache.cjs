/**
 * Loaded before everything else: lets Node keep what it compiled, which takes 100 ms off every command of a checkout (types need
 * not be stripped again). By this call rather than NODE_COMPILE_CACHE, which every command in a box would inherit. The
 * folder must be ours: another user who can write there could have us run code (`sudo` keeps HOME on some systems).
 */
const { mkdirSync, statSync } = require('node:fs')
const { enableCompileCache } = require('node:module')
const { homedir } = require('node:os')
const path = require('node:path')

try {
  const folder = path.join(process.env.XDG_CACHE_HOME || path.join(homedir(), '.cache'), 'leasehold', 'compiled')
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const { uid, mode } = statSync(folder)
  if (uid === process.getuid() && (mode & 0o022) === 0) enableCompileCache(folder)
} catch {
  // Without a cache everything works, only slower.
}
