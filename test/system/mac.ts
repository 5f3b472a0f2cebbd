/**
 * A Mac, as far as Linux can imitate one: an empty /proc, no machine id, the platform `darwin`, and a PATH without Linux's own tools. The
 * shell, tar and the kernel remain those of Linux.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { quote } from '../../src/lib/shell-variables.ts'
import { boxAt } from '../cli/boxes/box.ts'
import { behavesAsWithoutRun } from '../cli/boxes/transparency.ts'
import { makeBusybox } from '../library/world.ts'
import { seedData } from '../support/databases.ts'
import { cleaningEnds } from '../support/leftovers.ts'
import { dockerAt } from '../support/services/docker-command.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'

/** All of them are part of macOS or its developer tools. */
const programs =
  'cat chmod cp date find git grep gzip id ln ls mkdir mkfifo mv ps readlink rm sed sh sleep ssh stat stty tar touch tr wc xargs'

/** @returns a program that becomes `leasehold` on the imitation, in the same process */
export const imitateMac = (folder: string, leasehold: string): string => {
  const [bin, platform, launcher] = ['bin', 'darwin.cjs', 'leasehold'].map((name) => join(folder, name))
  mkdirSync(bin, { recursive: true })
  execFileSync('sh', ['-ec', `for name in ${programs}; do ln -s "$(which $name)" .; done`], { cwd: bin })
  symlinkSync(process.execPath, join(bin, 'node'))
  writeFileSync(platform, "Object.defineProperty(process, 'platform', { value: 'darwin' })")
  const machineIds = ['/etc/machine-id', '/var/lib/dbus/machine-id'].filter((path) => existsSync(path))
  const inside = [
    ...machineIds.map((path) => `mount --bind /dev/null ${path}`),
    'mount -t tmpfs none /proc',
    `export PATH=${bin} NODE_OPTIONS=--require=${platform}`,
    `exec ${leasehold} "$@"`,
  ]
  writeFileSync(launcher, `#!/bin/sh\nexec unshare --mount sh -ec ${quote(inside.join('\n'))} sh "$@"\n`, { mode: 0o755 })
  return launcher
}

export const worksOnAMac = (installed: () => string): void =>
  withDocker('on an imitated Mac', () => {
    const image = `leasehold-test-mac:${process.pid}`
    let root, host, mac, box
    beforeAll(async () => {
      root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-mac-')))
      host = (await dockerEngine()).host
      makeBusybox(root, host, image)
      seedData(root, 'direct')
      mac = imitateMac(join(root, 'mac'), installed())
      box = boxAt(root, 'lh_0123456789ad', { LEASEHOLD_DATA: root, LEASEHOLD_DOCKER_HOST: host }, mac)
      await type('backend', 'add', 'boxes', '--provider', 'docker', '--image', image, '--set', 'pull=never', '--default')
      await type('warmup', '--id', box.id)
    })
    afterAll(async () => {
      await box.cli(['stop', box.id])
      await cleaningEnds(root)
      execFileSync('docker', ['--host', host, 'rmi', '--force', image])
      rmSync(root, { recursive: true })
    })

    const type = async (...words) => {
      const { status, out, err } = await box.cli(words)
      expect(status, err).toBe(0)
      return out
    }
    const read = (path) => readFileSync(join(box.folder, path), 'utf8')

    behavesAsWithoutRun(() => box)

    it('finishes and downloads although it gets the signals that its caller ignores', async () => {
      const script = 'echo ready; read line; kill -HUP $$; echo "$line" > out'
      const run = [mac, 'run', '--download', 'out', '--download-to', 'survived', '--', 'sh', '-c', script]
      const { child, ended, printed } = box.start(['sh', '-c', `trap '' INT QUIT; exec nohup "$@"`, 'sh', ...run])
      await printed('ready')
      for (const signal of ['SIGHUP', 'SIGINT', 'SIGQUIT']) process.kill(-child.pid, signal)
      child.stdin.end('result\n')
      expect(await ended).toMatchObject({ status: 0, err: expect.not.stringContaining('SIG') })
      expect(read('survived/out')).toBe('result\n')
    })

    it('ends at a signal that its caller does not ignore, and names it', async () => {
      const { child, ended, printed } = box.start([...box.prefix, 'sh', '-c', 'echo ready; exec sleep 600'])
      await printed('ready')
      child.kill('SIGHUP')
      expect(await ended).toMatchObject({ status: 129, err: expect.stringContaining('the run was interrupted by SIGHUP') })
    })

    it('syncs, follows a job, copies from a stopped box and deletes it', async () => {
      const reuse = ['--reuse', 'day', '--sync']
      box.write({ word: 'first\n' })
      await type('run', ...reuse, '--', 'true')
      box.write({ word: 'second\n' })
      await type('run', ...reuse, '--sync-back', '--', 'sed', '-i', 's/$/ edited/', 'word')
      expect(read('word')).toBe('second edited\n')
      const { id, cloudID } = JSON.parse(await type('run', ...reuse, '--detach', '--json', '--', 'sh', '-c', 'tee report < word'))
      expect(await type('logs', id, '--follow')).toBe('second edited\n')
      await dockerAt(host)('kill', cloudID)
      await type('cp', `${id}:report`, 'copied')
      expect(read('copied')).toBe('second edited\n')
      expect(await type('stop', id)).toContain('Deletion verified')
    })

    it('refuses to test process boxes, and names the test of Docker', async () => {
      const refusal = /needs Linux, and this platform is darwin.*"leasehold backend test docker --full"/
      expect(await box.cli(['backend', 'test', 'local', '--full'])).toMatchObject({ status: 2, err: expect.stringMatching(refusal) })
    })
  })
