/** What only a container does to a handle: mounted files and restarts. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { attachBox, openBox } from '../../src/library/index.ts'
import { sh } from '../library/suite.ts'
import { onDocker, openWorld } from '../library/world.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'

withDocker('a Docker box', () => {
  let world, box
  const docker = async (...words) => (await promisify(execFile)('docker', ['--host', (await dockerEngine()).host, ...words])).stdout.trim()
  const containerOf = async ({ ref }) => docker('ps', '-q', '--filter', `label=leasehold.ref=${ref}`)
  const output = async (script) => (await box.exec(sh(script))).stdout
  beforeAll(async () => {
    world = await openWorld('brokered', onDocker(dockerEngine))
    box = await openBox({ ...world.options, ttlSeconds: 3600 })
  })
  afterAll(async () => {
    await box.release()
    await world.close()
  })

  it("gets a write to a mounted file, keeps a file's owner, and uses its own umask", async () => {
    const umask = process.umask(0o077)
    onTestFinished(() => void process.umask(umask))
    await output('touch owned plain; chown 12:34 owned')
    for (const path of ['/etc/hosts', 'owned', 'new']) await box.writeFile(path, 'x')
    expect(await output('cat /etc/hosts owned; stat -c %u:%g owned; stat -c %a new plain | uniq | wc -l')).toBe('xx12:34\n1\n')
  })

  it("runs commands after one has emptied the box's folders, and leaves no process after a large output", async () => {
    await output('rm -rf /work/* /.leasehold/* /tmp')
    expect(await output('head -c 300000 /dev/zero')).toHaveLength(300_000)
    await expect.poll(() => output('ps -o args | grep -c "^sleep 3600"')).toBe('0\n')
  })

  it('keeps an extension over a restart, which leaves a detached command without a status', async () => {
    await output('mkdir /tmp')
    await box.startDetached(sh("trap 'exit 0' TERM; while :; do sleep 0.2; done"))
    const expiry = async () => Number(await output('cat /.leasehold-guard/expiry'))
    const before = await expiry()
    await box.extend(7200)
    await docker('restart', await containerOf(await world.json('status', box.id)))
    expect(Math.round(((await expiry()) - before) / 3600)).toBe(2)
    expect(await box.logs()).toMatchObject({ state: 'lost', exitCode: null })
  })

  it('cannot be attached once it was removed', async () => {
    await docker('rm', '--force', await containerOf(await world.json('status', box.id)))
    await expect(attachBox(box.id, world.options)).rejects.toMatchObject({ code: 'box_dead' })
  })
})
