import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { once } from 'node:events'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { guardScript } from '../../../src/guard/script.ts'
import { sshKeyPair } from '../../../src/lib/ssh-key.ts'
import { backstopTags, grantTags, guardTags } from '../../../src/providers/cloud/guest-tags.ts'
import { cloudInit } from '../../../src/providers/cloud/user-data.ts'
import { guestSuite, startGuest } from '../../support/guest/index.ts'
import { forRelease } from '../../support/services/skip.ts'
import { until } from '../../support/until.ts'

const [hostKey, holder] = [1, 2].map((byte) => sshKeyPair(Buffer.alloc(32, byte)))
const request = { labels: { provider: 'aws' }, secretEnvironment: {}, maximumLifetimeSeconds: 60, ssh: { hostKey, authorizedKey: null } }
const scripts = { user: 'worker', readTags: 'true', selfDelete: 'true' }

describe('user data', () => {
  it("leaves a cloud's own scripts 4 kB of EC2's 16 kB", () => {
    const direct = { ...request, direct: { guard: guardScript, nowMs: 0 } }
    expect(Buffer.byteLength(cloudInit(direct, scripts))).toBeLessThan(12 * 1024)
  })

  it('is the same when a create is repeated later, and carries no secret variable', () => {
    const later = { ...request, maximumLifetimeSeconds: 30, secretEnvironment: { LEASEHOLD_LEASE_TOKEN: 'secret' } }
    expect(cloudInit(later, scripts)).toBe(cloudInit(request, scripts))
  })

  it.runIf(existsSync('/usr/bin/apt-config'))("turns off apt's periodic runs and sets its lock timeout, and nothing else", () => {
    const files = JSON.parse(cloudInit(request, { user: 'worker' }).replace('#cloud-config', '')).write_files
    const folder = mkdtempSync(join(tmpdir(), 'lh-apt-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const settingsWith = (text) => {
      writeFileSync(join(folder, 'own'), `Dir::Etc::Parts "${folder}/none";\n${text}`)
      const env = { APT_CONFIG: join(folder, 'own') }
      return execFileSync('/usr/bin/apt-config', ['dump', '--no-empty'], { env, encoding: 'utf8', stdio: 'pipe' }).split('\n')
    }
    const usual = new Set(settingsWith(''))
    const added = settingsWith(files.find(({ path }) => path.startsWith('/etc/apt/apt.conf.d/')).content).filter((line) => !usual.has(line))
    expect(added).toEqual(['APT::Periodic::Enable "0";', 'DPkg::Lock::Timeout "300";'])
  })

  it('refuses a login name that a shell would interpret', () => {
    expect(() => cloudInit(request, { ...scripts, user: 'a; b' })).toThrow('not a valid login name')
  })
})

forRelease(guestSuite)("a fleet's box, booted by cloud-init", () => {
  let tags = backstopTags(3600)
  const server = createServer((_request, response) =>
    response.end(
      Object.entries(tags)
        .map((tag) => `${tag.join('=')}\n`)
        .join(''),
    ),
  )
  let guest, folder

  beforeAll(async () => {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address()
    const userData = cloudInit(request, {
      user: 'worker',
      readTags: `curl -fsS http://127.0.0.1:${port}/`,
      selfDelete: 'systemctl poweroff',
    })
    guest = await startGuest(userData, { ports: [port] })
    folder = mkdtempSync(join(tmpdir(), 'lh-keys-'))
    writeFileSync(join(folder, 'key'), holder.privateKey, { mode: 0o600 })
    writeFileSync(join(folder, 'hosts'), `[127.0.0.1]:${guest.port} ${hostKey.publicKey}\n`)
    await guest.booted()
  })
  afterAll(async () => {
    await guest?.stop()
    server.close()
    rmSync(folder, { recursive: true })
  })

  const ssh = (command) =>
    new Promise((resolve) => {
      const options = ['BatchMode=yes', 'IdentitiesOnly=yes', 'StrictHostKeyChecking=yes', 'UserKnownHostsFile=hosts', 'IdentityFile=key']
      const words = ['-F', 'none', '-p', guest.port, ...options.map((option) => `-o${option}`), 'worker@127.0.0.1', command]
      execFile('ssh', words, { cwd: folder }, (_error, stdout, stderr) => resolve(stdout + stderr))
    })

  it('presents the pinned host key, offers no password login, and admits the holder only once the key is granted', async () => {
    expect(await ssh('id -un')).toContain('Permission denied (publickey).')
    tags = { ...tags, ...grantTags(`${holder.publicKey} a comment`) }
    await until(() => existsSync(guest.inGuest('var/lib/leasehold/key')), 'the key is installed')
    expect(await ssh('id -un; sudo id -un; cloud-init status')).toBe('worker\nroot\nstatus: done\n')
  })

  it('ends itself at its backstop', async () => {
    expect(guest.running()).toBe(true)
    tags = { ...tags, ...backstopTags(1, 5) }
    await until(() => !guest.running(), 'the guest has powered off', 60_000)
  })
})

forRelease(guestSuite)('a direct machine whose ext4 disk is full', () => {
  it('runs until it has expired, and then ends itself', { timeout: 180_000 }, async () => {
    const labels = { leasehold: 'true', provider: 'aws', keep: 'false', state: 'ready', expires_at: '9000' }
    let tags = guardTags(labels, 1000)
    let reads = 0
    const server = createServer((_request, response) => {
      reads++
      response.end(Object.entries(tags).reduce((lines, tag) => `${lines}${tag.join('=')}\n`, ''))
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address()
    const disk = mkdtempSync(join(tmpdir(), 'lh-disk-'))
    execFileSync('sh', ['-ec', 'truncate -s 64M $0.img; /sbin/mkfs.ext4 -q -m 0 $0.img; mount -o loop $0.img $0; rm $0.img', disk])
    const direct = { ...request, ssh: { hostKey, authorizedKey: holder.publicKey }, direct: { guard: guardScript, nowMs: 0 } }
    const ownScripts = { user: 'worker', readTags: `curl -fsS http://127.0.0.1:${port}/`, selfDelete: 'systemctl poweroff' }
    const guest = await startGuest(cloudInit(direct, ownScripts), { ports: [port], disk })
    onTestFinished(async () => {
      await guest.stop()
      server.close()
      execFileSync('umount', ['--lazy', disk])
      rmSync(disk, { recursive: true })
    })
    await guest.booted()
    // A job that keeps logging takes every block that becomes free.
    const fill = () => spawnSync('sh', ['-c', 'dd if=/dev/zero bs=1k >> "$0/log"', disk], { encoding: 'utf8' }).stderr
    expect(fill()).toContain('No space left')
    const before = reads
    await until(() => fill() && reads > before + 10, 'ten more polls', 60_000)
    expect(guest.running()).toBe(true)
    tags = guardTags(labels, 9_100_000)
    await until(() => fill() && !guest.running(), 'the guest has powered off', 60_000)
  })
})
