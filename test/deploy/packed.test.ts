/** What `npm pack` takes from deploy/, where users keep credentials. The image is made from the same tarball. */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }

const root = join(import.meta.dirname, '../..')
const secrets = ['deploy/id_ed25519', 'deploy/compose/app.pem', 'deploy/helm/leasehold/templates/secret.yaml', 'deploy/swarm/age.txt']

const packedWithSecrets = (files: string[]): string[] => {
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-pack-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  cpSync(join(root, 'deploy'), join(folder, 'deploy'), { recursive: true })
  for (const path of secrets) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), 'canary')
  }
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ ...manifest, scripts: {}, files }))
  const listing = execFileSync('npm', ['pack', '--dry-run', '--json', '--offline'], { cwd: folder, encoding: 'utf8' })
  const [packed] = Object.values(JSON.parse(listing))
  return packed.files.map(({ path }) => path).filter((path) => path.startsWith('deploy/'))
}

it('packs every committed file of deploy/, and no private key that was put there', () => {
  const committed = execFileSync('git', ['ls-files', 'deploy', ':!*.gitignore'], { cwd: root, encoding: 'utf8' }).trim().split('\n')
  expect(packedWithSecrets(manifest.files).toSorted()).toEqual(committed.toSorted())
})

it('would pack those keys if package.json named the folder', () => {
  expect(packedWithSecrets(['deploy'])).toEqual(expect.arrayContaining(secrets))
})
