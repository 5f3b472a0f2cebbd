/** The guard of a direct cloud machine in a plain shell, reading a simulated machine's tags and deleting it over loopback HTTP. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { guardScript } from '../../../src/guard/script.ts'
import { guestScript } from '../../../src/providers/cloud/guest-script.ts'
import { guardTags } from '../../../src/providers/cloud/guest-tags.ts'
import { openCloud } from '../../../src/providers/simulated/cloud.ts'
import { removeFolder } from '../../support/remove-folder.ts'
import { until } from '../../support/until.ts'

const now = 1_000_000
const labels = { leasehold: 'true', provider: 'simulated', keep: 'false', state: 'ready', expires_at: String(now + 600) }

it.each([
  ['a touch after its expiry', {}, false],
  ['a touch after its expiry that sets keep', { keep: 'true' }, true],
])('after %s, the machine runs: %s', async (_name, change, runs) => {
  const folder = mkdtempSync(join(tmpdir(), 'lh-guard-'))
  const cloud = openCloud(join(folder, 'cloud.db'))
  const machine = { kind: 'machine', location: 'sim-a', name: 'box', tags: guardTags(labels, now * 1000), token: null }
  const [{ id }] = cloud.launch([machine]).resources
  const isRunning = () => cloud.get(id)?.state === 'running'
  let reads = 0
  const server = createServer(({ method }, response) => {
    if (method === 'DELETE') cloud.end(id)
    else reads += 1
    response.end(Object.entries(cloud.get(id)?.tags ?? {}).reduce((lines, tag) => `${lines}${tag.join('=')}\n`, ''))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const curl = `curl -fsS --noproxy '*' http://127.0.0.1:${server.address().port}`
  const guest = guestScript({ grantTo: null, direct: { guard: guardScript, provider: 'simulated' } })
  for (const [name, text] of Object.entries({ guest, 'read-tags': curl, 'self-delete': `${curl} -X DELETE` }))
    writeFileSync(join(folder, name), text)
  const env = { PATH: process.env.PATH, STATE_DIRECTORY: folder, LEASEHOLD_POLL_SECONDS: '0' }
  const child = spawn('sh', [join(folder, 'guest')], { env, stdio: 'pipe' })
  child.stdout.resume()
  onTestFinished(async () => {
    child.kill()
    await once(child, 'close')
    server.close()
    cloud.close()
    removeFolder(folder)
  })
  await until(() => reads > 12, 'twelve polls')
  expect(isRunning()).toBe(true)
  cloud.addTags(id, guardTags(change, (now + 700) * 1000))
  reads = 0
  await until(() => reads > 12, 'twelve more polls')
  expect(isRunning()).toBe(runs)
})
