/** Builds the image from the real Dockerfile, once per run. No image registry is used: the base and the services are local stand-ins. */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { cpSync, existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { dockerProblem, startDocker } from '../services/docker.ts'

export const root = join(import.meta.dirname, '../../..')
const rootfs = join(root, '.tmp/rootfs')
export const leaseholdImage = 'leasehold.invalid/leasehold:1'
/** The names in the Compose file. */
export const [postgresImage, caddyImage] = ['postgres:17', 'caddy:2']

const output = async (program, ...words) => (await promisify(execFile)(program, words, { maxBuffer: 1 << 26 })).stdout.trim()
const npmConfig = (key) => output('npm', 'config', 'get', key)
const locate = async (program) =>
  realpathSync(await output('sh', '-c', 'PATH=$PATH:$1; command -v "$0"', program, join(root, '.tmp/sops/bin')))

export const imageProblem = (): string | null =>
  dockerProblem() ?? (existsSync(rootfs) ? null : 'run test/support/deploy/build.sh .tmp/rootfs')

/** What the base takes from this machine: Node.js, npm and the certificates that npm trusts. */
const gather = async (context) => {
  cpSync(import.meta.dirname, context, { recursive: true })
  cpSync(process.execPath, join(context, 'node'))
  cpSync(join(await locate('npm'), '../..'), join(context, 'npm'), { recursive: true })
  cpSync(await locate('sops'), join(context, 'sops'))
  const authorities = [await npmConfig('cafile'), process.env.NODE_EXTRA_CA_CERTS].filter((file) => file && existsSync(file))
  writeFileSync(join(context, 'ca.pem'), authorities.map((file) => readFileSync(file, 'utf8')).join('\n'))
  writeFileSync(join(context, 'machine-id'), randomBytes(16).toString('hex'))
}

/** @returns `archive`, the three images as `docker save` writes them */
export const buildImages = async () => {
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-image-'))
  const [context, archive] = [join(folder, 'context'), join(folder, 'images.tar')]
  const stop = async () => rmSync(folder, { recursive: true, force: true })
  const engine = await startDocker()
  const docker = (...words) =>
    output('docker', '--host', engine.host, ...words).catch((error) => {
      throw new Error(`${error.message}\n${error.stdout.slice(-4000)}`)
    })
  const build = (tag, ...words) => docker('build', '--network=host', '--tag', tag, ...words)
  try {
    await gather(context)
    for (const name of ['base', 'services']) await docker('import', join(rootfs, `${name}.tar`), `rootfs-${name}`)
    const standIns = { node: 'stand-in-node', sops: 'stand-in-sops', postgres: postgresImage, caddy: caddyImage }
    for (const [target, tag] of Object.entries(standIns))
      await build(tag, '--file', join(context, 'stand-ins.Dockerfile'), '--target', target, context)
    const args = [`BASE=${standIns.node}`, `SOPS_IMAGE=${standIns.sops}`, `NPM_CONFIG_REGISTRY=${await npmConfig('registry')}`]
    await build(leaseholdImage, ...args.map((arg) => `--build-arg=${arg}`), root)
    await docker('save', '--output', archive, leaseholdImage, postgresImage, caddyImage)
    return { archive, stop }
  } catch (error) {
    await stop()
    throw error
  } finally {
    await engine.stop()
  }
}
