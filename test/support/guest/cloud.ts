/** Puts a real guest behind one machine of a fake cloud, and runs the real executable against both. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { until } from '../until.ts'
import { startGuest } from './index.ts'

/** A cloud reports no SSH port, so an `ssh` in `env.PATH` connects to the guest's instead of 22. The cloud must report 127.0.0.1. */
export const cloudGuest = (root) => {
  const bin = join(root, 'bin')
  const ssh = execFileSync('sh', ['-c', 'command -v ssh'], { encoding: 'utf8' }).trim()
  const leadSshTo = (to) => writeFileSync(join(bin, 'ssh'), `#!/bin/sh\nexec ${ssh} -F none -p ${to} "$@"\n`, { mode: 0o755 })
  mkdirSync(bin)
  leadSshTo('none')
  let guest
  return {
    env: { PATH: `${bin}:${process.env.PATH}` },
    guest: () => guest,
    async boot(userData, options) {
      guest = await startGuest(userData, options)
      leadSshTo(guest.port)
    },
    stop: async () => guest?.stop(),
  }
}

export const addBackend = (provider, settings) => [
  ...`backend add ${provider} --provider ${provider}`.split(' '),
  ...Object.entries(settings).flatMap((one) => ['--set', one.join('=')]),
]

/** The command of the first `run` on this provider in its guide and in the README. */
const firstCommands = (provider) =>
  [`docs/guide/${provider}.md`, 'README.md'].flatMap((file) => {
    const text = readFileSync(join(import.meta.dirname, '../../..', file), 'utf8')
    return new RegExp(`leasehold run --provider ${provider}\\b.* -- ([^\`\\n]+)`).exec(text)?.[1] ?? []
  })

/** Runs the guide's first command and a script of the synced work tree as `user` in `folder`. @returns the lease token that the script saw; empty in direct mode */
export const runSynced = async (box, root, provider, { user, folder = `/home/${user}/work` }) => {
  const first = ['aws', 'azure', 'gcp'].includes(provider) ? `{ ${firstCommands(provider).join(' && ')}; } > /dev/null || exit 1\n` : ''
  box.write({ 'test.sh': `${first}echo "$(id -un) in $PWD: $GREETING"; echo "$LEASEHOLD_LEASE_TOKEN" > token; exit 255\n` })
  const flags = ['--provider', provider, '--sync', '-e', 'GREETING=hello', '--download', 'token', '--download-to', root]
  const { status, out, err } = await box.cli(['run', ...flags, '--', 'sh', 'test.sh'])
  expect({ status, out, err }).toEqual({ status: 255, out: `${user} in ${folder}: hello\n`, err: expect.not.stringContaining('warning') })
  return readFileSync(join(root, 'token'), 'utf8').trim()
}

/** Waits until the deletion of the newest lease is verified, and checks that its claim and key are gone. */
export const deletionIsVerified = async (box, root) => {
  const isGone = async () => JSON.parse((await box.cli(['list', '--json'])).out)[0].cleanup.state === 'gone'
  await until(isGone, 'the deletion is verified', 60_000)
  expect([readdirSync(join(root, 'claims')), readdirSync(join(root, 'claim-files'))]).toEqual([[], []])
}
