/** The installation script with stand-ins for dnf and sudo. The guest test runs it with the real apt. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { installScript } from '../../src/runners/scripts.ts'
import { writeRunner } from '../support/github/server.ts'

const install = (may, { sudo }) => {
  const root = mkdtempSync(join(tmpdir(), 'lh-runner-install-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [bin, calls] = [join(root, 'path'), join(root, 'calls')]
  mkdirSync(bin)
  for (const name of ['sh', 'cat', 'sed', 'grep', 'true'])
    symlinkSync(execFileSync('which', [name], { encoding: 'utf8' }).trim(), join(bin, name))
  for (const [name, script] of Object.entries({ id: 'echo 1000', sudo, dnf: `echo "$*" >> ${calls}` }))
    writeFileSync(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })
  writeRunner(root, '', `#!/bin/sh\n[ -e ${calls} ] || { echo 'No valid ICU package.'; exit 134; }\necho 2.0.0\n`)
  const { status, stdout, stderr } = spawnSync('/bin/sh', ['-c', installScript, 'sh', root, '', may], {
    env: { PATH: bin },
    encoding: 'utf8',
  })
  return { status, said: (stdout + stderr).trim(), dnf: existsSync(calls) ? readFileSync(calls, 'utf8') : null }
}
const allowed = { sudo: 'shift 2; exec "$@"' }

it('installs the libraries of a runner that cannot start', () => {
  expect(install('needs', allowed)).toEqual({ status: 0, said: '2.0.0', dnf: '-q -y install libicu openssl-libs krb5-libs zlib\n' })
})

it("gives the runner's error where it may not or cannot install them", () => {
  expect(install('nothing', allowed)).toEqual({ status: 1, said: 'No valid ICU package.', dnf: null })
  expect(install('needs', { sudo: 'exit 1' })).toEqual({ status: 1, said: expect.stringMatching(/ICU.*no root access/s), dnf: null })
})
