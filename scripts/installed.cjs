/** Is node_modules what package-lock.json says? Content decides, not file times: a git checkout changes those at will. */
const fs = require('node:fs')
const path = require('node:path')

const readJson = (file) => {
  try {
    return JSON.parse(fs.readFileSync(file, 'utf8'))
  } catch {
    return null
  }
}

const isExecutable = (file) => {
  try {
    fs.accessSync(file, fs.constants.X_OK)
    return true
  } catch {
    return false
  }
}

/** The Node.js of a full installation, which `npm run` and bin/leasehold use. */
const ownNode = (root) => path.join(root, 'node_modules', '.bin', 'node')

/** The Node.js that bin/install-node.cjs downloads. */
const privateNode = (root) => path.join(root, 'runtime', 'bin', 'node')

const readLockfile = (root) => {
  const file = path.join(root, 'package-lock.json')
  const packages = readJson(file)?.packages
  if (packages === undefined) throw new Error(`${file} is missing or is not valid JSON`)
  return packages
}

/** Leaves out the checkout and its workspace, whose folders are sources. */
const lockedPackages = (root) => Object.entries(readLockfile(root)).filter(([location]) => location.startsWith('node_modules/'))

/** The packages of the last installation that finished, if any did: npm writes this file last. */
const readRecord = (root) => readJson(path.join(root, 'node_modules', '.package-lock.json'))?.packages

/** Whether any optional peer dependency, such as a cloud's SDK, is installed in any version. */
const hasSdk = (root) => {
  const names = Object.keys(readLockfile(root)[''].peerDependencies)
  return names.some((name) => fs.existsSync(path.join(root, 'node_modules', name)))
}

/** The folders that no finished installation wrote. npm would accept them for their package.json, even if half unpacked. */
const unfinishedFolders = (root) => {
  const record = readRecord(root)
  return lockedPackages(root)
    .map(([location]) => location)
    .filter((location) => readJson(path.join(root, location, 'package.json'))?.version !== record[location]?.version)
    .map((location) => path.join(root, location))
}

/**
 * Why an installation is needed, or null.
 * @param {string} root the checkout
 * @param {'light' | 'full'} size a light installation has no devDependencies
 * @returns {string | null}
 */
const whyInstall = (root, size) => {
  const wanted = lockedPackages(root).filter(([, entry]) => size === 'full' || !entry.dev)
  if (!fs.existsSync(path.join(root, 'node_modules'))) return 'node_modules is missing'
  const record = readRecord(root)
  if (record === undefined) return 'the last installation did not finish'
  for (const [location, entry] of wanted) {
    const found = record[location]
    if (found === undefined) {
      // Optional packages are for other platforms.
      if (entry.optional || entry.devOptional) continue
      return `${location} is missing`
    }
    if (found.version !== entry.version || found.integrity !== entry.integrity) return `${location} does not match package-lock.json`
    if (!fs.existsSync(path.join(root, location, 'package.json'))) return `${location} is incomplete`
    if (location === 'node_modules/node' && !isExecutable(ownNode(root))) return "the checkout's Node.js is missing"
  }
  return null
}

module.exports = { hasSdk, isExecutable, ownNode, privateNode, readRecord, unfinishedFolders, whyInstall }
