/** The door of an `exec` provider, on a stand-in service that runs commands on this machine. */
import { once } from 'node:events'
import { mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, it, onTestFinished } from 'vitest'
import { signalInBox, spawnInBox } from '../../support/exec/enter.ts'

const enter = (command, { token = 'valid-token', ...options } = {}) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-exec-')))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const access = { kind: 'exec', provider: 'simulated', target: { log: join(root, 'log') }, token, folder: join(root, 'work') }
  const child = spawnInBox(access, command, { stdio: 'pipe', ...options })
  const result = async () => {
    const [out, err, [status]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')])
    return { out, err, status }
  }
  return { access, child, result }
}

it('passes input, both outputs and the exit status, and starts in the folder', async () => {
  const { access, child, result } = enter(['sh', '-c', 'cat; pwd >&2; exit 255'])
  child.stdin.end('a\0b')
  expect(await result()).toEqual({ out: 'a\0b', err: `${access.folder}\n`, status: 255 })
})

it('keeps variables and tokens out of every argument list, and leaves no file', async () => {
  const env = { ...process.env, LEASEHOLD_LEASE_TOKEN: 'lht_canary' }
  const script = 'printf "%s|" "$SECRET" "$LEASEHOLD_LEASE_ID" "$LEASEHOLD_LEASE_TOKEN"'
  const { access, result } = enter(['sh', '-c', script], { env, lease: 'lh_1', variables: { SECRET: "canary'$(id)\n" } })
  expect((await result()).out).toBe("canary'$(id)\n|lh_1|lht_canary|")
  const log = readFileSync(access.target.log, 'utf8')
  expect(log).not.toMatch(/canary|valid-token/)
  expect(log).not.toContain('/dev/shm')
})

it('passes a signal to the command', async () => {
  const { access, child } = enter(['sh', '-c', 'sleep 60 & trap "kill -KILL $!; exit 7" TERM; echo ready; wait'])
  await once(child.stdout, 'data')
  signalInBox(access, child, 'SIGTERM')
  expect((await once(child, 'exit'))[0]).toBe(7)
})

it.each([
  [['no-such-program'], 'valid-token', 127, 'no-such-program: not found'],
  [['true'], 'old-token', 125, 'the access token has expired'],
])('runs %j with %s: status %i', async (command, token, status, why) => {
  expect(await enter(command, { token }).result()).toEqual({ out: '', err: `leasehold: ${why}\n`, status })
})
