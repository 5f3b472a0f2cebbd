/** Builds the image from the real Dockerfile, on the stand-ins from build.sh and with this machine's npm registry. */
import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { dockerProblem, startDocker } from '../services/docker.ts'

export const root = join(import.meta.dirname, '../../..')
export const standIns = join(root, '.tmp/stand-ins')
export const leaseholdImage = 'leasehold.invalid/leasehold:1'

/** The classic builder reports a failed step on stdout. */
const output = (program, ...words) =>
  promisify(execFile)(program, words, { maxBuffer: 1 << 26 }).then(
    ({ stdout }) => stdout.trim(),
    (error) => Promise.reject(new Error(`${error.message}\n${error.stdout.slice(-4000)}`)),
  )

export const imageProblem = (): string | null =>
  dockerProblem() ?? (existsSync(standIns) ? null : 'run test/support/deploy/build.sh .tmp/stand-ins')

/** Uses its own Engine, because other suites list the containers of the shared one. */
export const buildImage = async () => {
  const engine = await startDocker()
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-image-'))
  const archive = join(folder, 'image.tar')
  const stop = async () => rmSync(folder, { recursive: true, force: true })
  const docker = (...words) => output('docker', '--host', engine.host, ...words)
  try {
    await docker('load', '--input', join(standIns, 'bases.tar'))
    const registry = await output('npm', 'config', 'get', 'registry')
    const args = ['BASE=stand-in-node:1', 'SOPS_IMAGE=stand-in-sops:1', 'HELM_IMAGE=stand-in-sops:1', `NPM_CONFIG_REGISTRY=${registry}`]
    await docker('build', '--network=host', '--tag', leaseholdImage, ...args.map((arg) => `--build-arg=${arg}`), root)
    await docker('save', '--output', archive, leaseholdImage)
    return { archive, stop }
  } catch (error) {
    await stop()
    throw error
  } finally {
    await engine.stop()
  }
}
