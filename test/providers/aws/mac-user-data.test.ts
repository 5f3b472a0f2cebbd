/** A Mac's user data under sh, in a temporary root. `launchctl` and `shutdown` are stand-ins, and the metadata service is on loopback. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { guestOf } from '../../../src/providers/aws/guest.ts'
import { macUserData } from '../../../src/providers/aws/mac-user-data.ts'
import { backstopTags, machineTags } from '../../../src/providers/cloud/guest-tags.ts'
import { metadataOf } from '../../support/guest/aws.ts'
import { removeFolder } from '../../support/remove-folder.ts'
import { until } from '../../support/until.ts'

/** Boots a Mac that has seen a backstop of an hour for `age` seconds, and returns the arguments of its shutdown, if any. */
const shutdownOf = async (age, tags) => {
  const root = mkdtempSync(join(tmpdir(), 'lh-mac-'))
  const bin = join(root, 'bin')
  for (const folder of ['bin', 'Library/LaunchDaemons']) mkdirSync(join(root, folder), { recursive: true })
  // The PATH has only commands that macOS has too.
  for (const name of ['sh', 'cat', 'mkdir', 'grep', 'sed', 'sort', 'head', 'tail', 'sleep', 'curl', 'perl'])
    symlinkSync(execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim(), join(bin, name))
  for (const name of ['launchctl', 'shutdown'])
    writeFileSync(join(bin, name), `#!/bin/sh\nprintf %s "$*" > ${root}/${name}.new\n/bin/mv ${root}/${name}.new ${root}/${name}\n`, {
      mode: 0o755,
    })

  let polls = 0
  const instance = { id: 'i-1', tags: { ...backstopTags(3600), ...machineTags('i-1'), ...tags } }
  const metadata = createServer((request, response) => {
    if (request.url.endsWith('/tags/instance')) polls++
    const answer = metadataOf(instance, request)
    response.writeHead(answer === undefined ? 404 : 200).end(answer)
  })
  await once(metadata.listen(0, '127.0.0.1'), 'listening')
  const hostKey = sshKeyPair(Buffer.alloc(32))
  const guest = guestOf({ user: 'ec2-user', metadataUrl: `http://127.0.0.1:${metadata.address().port}` })
  const userData = macUserData({ ssh: { hostKey, authorizedKey: hostKey.publicKey } }, guest)
  expect(userData).not.toMatch(/\/proc\/|systemctl|runuser/)
  const input = userData.replaceAll(/(?<=[ >])\/(?=(?:etc|usr|var|Library)\/)/g, `${root}/`)
  execFileSync('/bin/sh', { input, env: { PATH: bin } })

  const [, plistFile] = /^bootstrap system (.+)$/.exec(readFileSync(join(root, 'launchctl'), 'utf8'))
  const plist = readFileSync(plistFile, 'utf8')
  const [, program, script] = /ProgramArguments<\/key><array><string>(.+?)<\/string><string>(.+?)</.exec(plist)
  const [, state] = /STATE_DIRECTORY<\/key><string>(.+?)</.exec(plist)
  writeFileSync(join(state, 'age'), `0=3600-0 ${age}\n`)
  const daemon = spawn(program, [script], { env: { PATH: bin, STATE_DIRECTORY: state, LEASEHOLD_POLL_SECONDS: '0' } })
  let log = ''
  daemon.stdout.on('data', (chunk) => (log += chunk))
  daemon.stderr.on('data', (chunk) => (log += chunk))
  onTestFinished(async () => {
    daemon.kill()
    await once(daemon, 'close')
    metadata.close()
    removeFolder(root)
  })
  await until(() => polls > 9, 'one more poll than the backstop needs')
  return [log, existsSync(join(root, 'shutdown')) ? readFileSync(join(root, 'shutdown'), 'utf8') : null]
}

it.each([
  ['has expired', 3601, {}, 'the backstop has expired', '-h now'],
  ['has not expired', 3000, {}, 'armed', null],
  ['was rearmed', 3601, backstopTags(3600, 1), 'armed', null],
  ['was copied from another machine', 3601, machineTags('i-0'), 'unarmed: this machine is a copy of i-0', null],
])('a Mac whose backstop %s', { timeout: 60_000 }, async (_name, age, tags, status, shutdown) => {
  expect(await shutdownOf(age, tags)).toEqual([`leasehold: ${status}\n`, shutdown])
})
