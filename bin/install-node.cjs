/**
 * npm's `postinstall` hook: if this Node.js is too old, downloads a private one into runtime/ for bin/leasehold to fall back to.
 * It is not a dependency because npm would link it as node_modules/.bin/node, which shadows the user's own `node` in their
 * scripts and in boxes, and because users with a recent Node.js should not have to download it.
 */
const { execFileSync } = require('node:child_process')
const fs = require('node:fs')
const path = require('node:path')
const { devDependencies } = require('../package.json')

const root = path.dirname(__dirname)
const [major, minor] = process.versions.node.split('.').map(Number)
const isCheckout = fs.existsSync(path.join(root, 'src', 'main.ts'))
if (isCheckout || major > 22 || (major === 22 && minor >= 13)) process.exit(0)

const run = (command, ...args) =>
  // INIT_CWD is the user's project, whose .npmrc may name the registry.
  execFileSync(command, args, { cwd: process.env.INIT_CWD, stdio: ['ignore', 'ignore', 'inherit'] })

let download = null
try {
  const platform = `${process.platform}-${process.arch}`
  if (!['linux-x64', 'linux-arm64'].includes(platform)) throw new Error(`no build is available for ${platform}`)
  download = fs.mkdtempSync(path.join(root, 'runtime-'))
  run('npm', 'pack', `node-${platform}@${devDependencies.node}`, '--pack-destination', download, '--loglevel=error')
  const tarball = path.join(download, fs.readdirSync(download)[0])
  run('tar', '-xzf', tarball, '-C', download, '--no-same-owner', 'package/bin/node', 'package/LICENSE')
  // Fails where the binary cannot run, for example with musl.
  run(path.join(download, 'package', 'bin', 'node'), '--version')
  fs.rmSync(path.join(root, 'runtime'), { recursive: true, force: true })
  fs.renameSync(path.join(download, 'package'), path.join(root, 'runtime'))
} catch (error) {
  console.error(`leasehold: could not download Node.js ${devDependencies.node}: ${error.message}. Install Node.js 22.13 or newer.`)
  process.exitCode = 1
} finally {
  if (download !== null) fs.rmSync(download, { recursive: true, force: true })
}
