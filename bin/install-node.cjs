/**
 * Downloads a private Node.js. bin/leasehold and a checkout's set-up call this if the machine's is too old.
 * It is not a dependency, because npm would link it as node_modules/.bin/node, which shadows the user's own `node`.
 * It is not an install script either: npm 12 skips those, and pnpm fails the installation.
 */
const { execFileSync } = require('node:child_process')
const fs = require('node:fs')
const os = require('node:os')
const path = require('node:path')
const { devDependencies } = require('../package.json')

const root = path.dirname(__dirname)

// Not in the caller's folder, where an untrusted .npmrc could name the registry.
const run = (command, ...args) => execFileSync(command, args, { cwd: root, stdio: ['ignore', 'ignore', 'inherit'] })

/** The package's folder, or the user's cache if another user installed the package. */
const chooseFolder = () => {
  try {
    fs.accessSync(root, fs.constants.W_OK)
    return root
  } catch {
    return path.join(process.env.XDG_CACHE_HOME || path.join(os.homedir(), '.cache'), 'leasehold')
  }
}

const folder = chooseFolder()
const runtime = path.join(folder, 'runtime')
let download = null
try {
  const platform = `${process.platform}-${process.arch}`
  if (!['linux-x64', 'linux-arm64'].includes(platform)) throw new Error(`no build is available for ${platform}`)
  console.error(`leasehold: Node.js ${process.versions.node} is too old; downloading ${devDependencies.node} into ${runtime}`)
  fs.mkdirSync(folder, { recursive: true, mode: 0o700 })
  download = fs.mkdtempSync(`${runtime}-`)
  run('npm', 'pack', `node-${platform}@${devDependencies.node}`, '--pack-destination', download, '--loglevel=error')
  const tarball = path.join(download, fs.readdirSync(download)[0])
  run('tar', '-xzf', tarball, '-C', download, '--no-same-owner', 'package/bin/node', 'package/LICENSE')
  // Fails where the binary cannot run, for example with musl.
  run(path.join(download, 'package', 'bin', 'node'), '--version')
  fs.renameSync(path.join(download, 'package'), runtime)
} catch (error) {
  // Another first run may have been faster.
  if (!fs.existsSync(path.join(runtime, 'bin', 'node'))) {
    console.error(`leasehold: could not download Node.js ${devDependencies.node}: ${error.message}. Install Node.js 22.13 or newer.`)
    process.exitCode = 1
  }
} finally {
  if (download !== null) fs.rmSync(download, { recursive: true, force: true })
}
