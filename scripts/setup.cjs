/**
 * Brings node_modules to what package-lock.json says, in a few milliseconds if there is nothing to do. Runs on the machine's Node.js
 * (20 will do), without dependencies; several may run at once.
 *
 * A full installation has every package, including the cloud SDKs and a Node.js. With `--omit=dev` a light one is enough: the
 * dependencies of the command and of the dashboard's build. A full one never becomes light, because its watchers, timers and
 * coordinators need the SDKs to delete machines.
 */
const { spawn } = require('node:child_process')
const fs = require('node:fs')
const path = require('node:path')
const { acquire, stateOf } = require('./install-lock.cjs')
const { hasSdk, isExecutable, ownNode, privateNode, readRecord, unfinishedFolders, whyInstall } = require('./installed.cjs')

const root = path.dirname(__dirname)
const lockFolder = path.join(root, '.tmp', 'setup.lock')
/** Outside node_modules, so that a checkout stays full after that folder was emptied. */
const fullMarker = path.join(root, '.tmp', 'full-installation')
const say = (text) => process.stderr.write(`setup: ${text}\n`)

/** The Node that npm runs on must not lie in the folder that `npm ci` deletes. */
const outsidePath = (process.env.PATH ?? '')
  .split(path.delimiter)
  .filter((folder) => folder !== '' && !path.resolve(folder).startsWith(path.join(root, 'node_modules') + path.sep))

const outsideNode = () => outsidePath.map((folder) => path.join(folder, 'node')).find(isExecutable) ?? process.execPath

let lock = null
let child = null
let stopping = null

/** Runs a command with its output on stderr; rejects if it fails. */
const run = (command, args, folder) =>
  new Promise((resolve, reject) => {
    if (stopping !== null) return reject(new Error('stopped'))
    child = spawn(command, args, {
      cwd: folder,
      stdio: ['ignore', 2, 2],
      // An outer `npm install --global` or `npm pack --dry-run` passes its flags down in the environment.
      env: { ...process.env, PATH: outsidePath.join(path.delimiter), npm_config_global: 'false', npm_config_dry_run: 'false' },
    })
    if (child.pid !== undefined) lock.share(child.pid)
    child.on('error', reject)
    child.on('close', (code, signal) => {
      child = null
      if (code === 0) resolve()
      else reject(new Error(`${path.basename(command)} ${args.join(' ')} failed with ${signal ?? `status ${code}`}`))
    })
  })

const npmCommand = () => {
  const cli = process.env.npm_execpath ?? ''
  return path.basename(cli) === 'npm-cli.js' && fs.existsSync(cli) ? [outsideNode(), cli] : ['npm']
}

/** npm leaves install scripts out where it was told to (`ignore-scripts`); the only one needed here brings Node. */
const bringNode = async () => {
  const folder = path.join(root, 'node_modules', 'node')
  if (!fs.existsSync(folder)) return
  if (!isExecutable(path.join(folder, 'bin', 'node'))) await run(outsideNode(), ['installArchSpecificPackage.js'], folder)
  if (isExecutable(ownNode(root))) return
  fs.mkdirSync(path.dirname(ownNode(root)), { recursive: true })
  fs.rmSync(ownNode(root), { force: true })
  fs.symlinkSync('../node/bin/node', ownNode(root))
}

/** False before Node.js 22.18 and 23.6, and in distributions' builds without type stripping. */
const canRunSources = () => Boolean(process.features.typescript) || isExecutable(privateNode(root))

const chooseSize = () => {
  if (!process.argv.includes('--omit=dev') || fs.existsSync(fullMarker) || hasSdk(root)) return 'full'
  // On the platforms that bin/install-node.cjs does not serve, only a full installation brings a Node.js.
  const canDownloadNode = process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch)
  return canRunSources() || canDownloadNode ? 'light' : 'full'
}

const lacksNode = (size) => size === 'light' && !canRunSources()

const markIfFull = () => {
  if (fs.existsSync(fullMarker) || !hasSdk(root)) return
  try {
    fs.mkdirSync(path.dirname(fullMarker), { recursive: true })
    fs.writeFileSync(fullMarker, '')
  } catch (error) {
    // A checkout that this user cannot change may still be started.
    if (!['EACCES', 'EROFS'].includes(error.code)) throw error
  }
}

const install = async (why, size) => {
  // `npm ci` empties node_modules, from which a coordinator may be running once an installation has finished.
  const isFirst = readRecord(root) === undefined
  const words = isFirst ? ['ci'] : ['install', '--no-save', '--package-lock']
  words.push(size === 'full' ? '--include=dev' : '--omit=dev')
  say(`${why}: running npm ${words[0]} for a ${size} installation`)
  if (!isFirst) for (const folder of unfinishedFolders(root)) fs.rmSync(folder, { recursive: true, force: true })
  const [command, ...first] = npmCommand()
  const startedAt = Date.now()
  // npm shows nothing until it has finished. The timer ends with this process.
  setInterval(() => say(`still installing, after ${Math.round((Date.now() - startedAt) / 1000)} s`), 10_000).unref()
  await run(command, [...first, ...words, '--no-audit', '--no-fund', '--loglevel=error', '--engine-strict=false'], root)
  markIfFull()
  await bringNode()
  const still = whyInstall(root, size)
  if (still !== null) throw new Error(`npm ${words[0]} finished, but ${still}`)
}

const isReady = (size) => !lacksNode(size) && whyInstall(root, size) === null

const main = async () => {
  markIfFull()
  // A lock that is there belongs to an installation that runs or that died on the way: neither is to be trusted yet.
  if (stateOf(lockFolder).state === 'free' && isReady(chooseSize())) return
  lock = await acquire(lockFolder, (pid) => say(`waiting for another installation${pid === null ? '' : ` (pid ${pid})`}`))
  const stop = (signal) => {
    stopping = signal
    child?.kill(signal)
  }
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => stop(signal))
  try {
    // Chosen under the lock, because the installation that held it may have been a full one.
    const size = chooseSize()
    if (lacksNode(size)) await run(process.execPath, [path.join(root, 'bin', 'install-node.cjs')], root)
    const why = lock.interrupted ? 'the last installation was interrupted' : whyInstall(root, size)
    if (why !== null) await install(why, size)
  } finally {
    lock.release()
  }
}

main().then(
  () => process.exit(0),
  (error) => {
    say(`${error.message}. Fix this, then run the command again.`)
    process.exit(1)
  },
)
