/** Builds the dashboard into web/dist, unless it is newer than its sources. */
const { spawnSync } = require('node:child_process')
const fs = require('node:fs')
const path = require('node:path')
const { isExecutable, ownNode, privateNode } = require('./installed.cjs')

const root = path.dirname(__dirname)
const web = path.join(root, 'web')
const changedAt = (file) => fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0

const sources = fs
  .readdirSync(web, { recursive: true })
  .filter((name) => !name.startsWith('dist'))
  .map((name) => path.join(web, name))
const builtAt = changedAt(path.join(web, 'dist', 'index.html'))

if ([...sources, path.join(root, 'package-lock.json')].some((file) => changedAt(file) >= builtAt)) {
  const vite = path.join(root, 'node_modules', 'vite', 'bin', 'vite.js')
  const node = [ownNode(root), privateNode(root)].find(isExecutable) ?? process.execPath
  process.exit(spawnSync(node, [vite, 'build', web, '--logLevel', 'warn'], { stdio: ['ignore', 2, 2] }).status ?? 1)
}
