import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { guardScript } from '../../../src/guard/script.ts'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { setupOf } from '../../../src/model/provision/setup.ts'
import { guestOf } from '../../../src/providers/aws/guest.ts'
import { macUserData } from '../../../src/providers/aws/mac-user-data.ts'
import { cloudInit } from '../../../src/providers/cloud/user-data.ts'
import { scratchFolder } from '../../support/git.ts'

const hostKey = sshKeyPair(Buffer.alloc(32))
const request = { labels: { provider: 'aws' }, ssh: { hostKey, authorizedKey: hostKey.publicKey } }
const guest = guestOf({ user: 'ec2-user', metadataUrl: 'http://127.0.0.1:1' })

it('fits the longest setup script into the user data', () => {
  const setup = setupOf(randomBytes(3072).toString('base64'), 'ref')
  const both = [
    cloudInit({ ...request, setup, direct: { guard: guardScript, nowMs: 0 } }, guest),
    macUserData({ ...request, setup }, guest),
  ]
  expect(Math.max(...both.map((one) => Buffer.byteLength(one)))).toBeLessThan(16_000)
})

it("records the failure of a Mac's setup script", () => {
  const { folder, remove } = scratchFolder()
  onTestFinished(remove)
  const userData = macUserData({ ...request, setup: setupOf('exit 3', 'ref') }, guest).replaceAll(
    /(?<=[ >])\/(?=(?:etc|usr|var|Library)\/)/g,
    `${folder}/`,
  )
  execFileSync('/bin/sh', { input: `launchctl() { :; }\nmkdir -p ${folder}/Library/LaunchDaemons\n${userData}` })
  expect(readFileSync(`${folder}/var/tmp/leasehold-setup-ref/status`, 'utf8')).toBe('3\n')
})
