/** The real executable against the cluster. */
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { loadCredentials } from '../../../src/providers/kubernetes/credentials.ts'
import { execIn } from '../../../src/providers/kubernetes/exec.ts'
import { boxAt } from '../../cli/boxes/box.ts'
import { supportsDailyUse } from '../../cli/boxes/daily.ts'
import { leavesNoWrapper } from '../../cli/boxes/output.ts'
import { endsCommands } from '../../cli/boxes/parallel.ts'
import { passesVariablesAndDownloads, syncs } from '../../cli/boxes/transfer.ts'
import { behavesAsWithoutRun } from '../../cli/boxes/transparency.ts'
import { worksFromCode } from '../../library/suite.ts'
import { checksWith, expectPass, slow } from '../../rehearsal/world.ts'
import { crashSize, createUnderCrashes } from '../../support/cloud-kill.ts'
import { executable, freePort, killCoordinators, startCoordinator } from '../../support/coordinator.ts'
import { addBackend, deletionIsVerified } from '../../support/guest/cloud.ts'
import { otherTools, toolsImage } from '../../support/tools-images.ts'
import { groupOf, kubernetesWorld } from './support.ts'

const id = 'lh_0123456789ab'

export const open = async (cluster, mode, settings = {}, onEnd = onTestFinished) => {
  const w = await kubernetesWorld(cluster, settings, onEnd)
  const env = { KUBECONFIG: w.kubeconfig, KUBERNETES_SERVICE_HOST: '' }
  const box = boxAt(w.root, id, { ...env, LEASEHOLD_DATA: w.root })
  const ok = async (...words) => {
    const { status, out, err } = await box.cli(words)
    expect({ status, out, err }).toMatchObject({ status: 0 })
    return out
  }
  if (mode === 'brokered') {
    onEnd(killCoordinators)
    await startCoordinator({ data: w.root, port: await freePort(), env })
  }
  await ok(...addBackend('kubernetes', w.settings), '--default')
  return { ...w, box, ok }
}

export const worksInPodFromCode = (cluster) =>
  describe('leasehold/box in a pod', () => {
    const prepare = async () => {
      let close
      const { settings, kubeconfig, proxy } = await kubernetesWorld(cluster(), {}, (end) => (close = end))
      const env = { KUBECONFIG: kubeconfig, KUBERNETES_SERVICE_HOST: '' }
      Object.assign(process.env, env)
      return { provider: 'kubernetes', settings, env, cut: proxy.cut, close }
    }
    // Not `vi.stubEnv`, which is undone before each test.
    const before = { ...process.env }
    afterAll(() => void (process.env = before))
    // The coordinator may still be verifying the deletion.
    worksFromCode('brokered', prepare, { deleted: expect.any(Boolean) })
  })

export const runsCommands = (cluster) => {
  it('passes backend test --full', slow, async () => {
    const w = await open(cluster(), 'direct', { marginSeconds: 5 })
    expect(checksWith('ok', await w.ok('backend', 'test', 'kubernetes', '--yes'))).toEqual(expect.arrayContaining(['armed', 'moved']))
    expectPass(await w.ok('backend', 'test', 'kubernetes', '--full', '--yes'))
    expect(await w.objects()).toEqual([])
  })

  describe.each(['busybox', ...otherTools])('run in a pod with %s tools', (tools) => {
    const ends = []
    let w
    beforeAll(async () => {
      w = await open(cluster(), 'brokered', { image: toolsImage(tools) }, (end) => ends.unshift(end))
      await w.ok('warmup', '--id', id)
    })
    afterAll(async () => {
      for (const end of ends) await end()
    })

    behavesAsWithoutRun(() => w.box)
    passesVariablesAndDownloads(() => w.box)
    syncs(() => w.box)
    supportsDailyUse(() => w.box)
    endsCommands(() => w.box)
    leavesNoWrapper(() => w.box)
    if (tools !== 'busybox') return

    it('ends a command that ignores SIGPIPE when its reader has left', async () => {
      const script = `{ "$@" sh -c "trap '' PIPE; while echo y; do sleep 0.1; done"; echo $? >&2; } | head -1`
      expect(await w.box.start(['sh', '-c', script, 'sh', ...w.box.prefix]).ended).toEqual({ status: 0, out: 'y\n', err: '141\n' })
    })

    it.each([
      ['no kubeconfig', async () => join(w.root, 'missing'), 'no kubeconfig was found'],
      ['no exec permission', () => w.kubeconfigFor(w.without('get', 'pods/exec')), 'pods/exec" is missing'],
    ])('explains %s', async (_, kubeconfig, why) => {
      const result = await w.box.sh('echo ran', [], { env: { KUBECONFIG: await kubeconfig() } })
      expect(result).toEqual({ status: 125, out: '', err: expect.stringContaining(why) })
    })

    it('runs nothing if the credentials lead to another cluster', async () => {
      const proxy = await cluster().proxy()
      onTestFinished(proxy.close)
      const env = { KUBECONFIG: proxy.kubeconfig({ context: 'mine' }) }
      expect(await w.box.sh('echo ran', [], { env })).toMatchObject({ status: 0, out: 'ran\n' })
      proxy.inject(({ url }, forward) => url === w.base && forward('/api/v1/namespaces/default'))
      expect(await w.box.sh('echo ran', [], { env })).toEqual({ status: 125, out: '', err: expect.stringContaining('another cluster') })
    })

    it('runs nothing in a pod with another UID', async () => {
      const [{ metadata }] = (await cluster().api('GET', `${w.base}/pods`)).items
      const statusWith = async (uid) => {
        const { stdout, stderr, closed } = await (await execIn(await loadCredentials(w.config), metadata.name, uid))(['true'], false)
        for (const output of [stdout, stderr]) output.resume()
        return closed
      }
      expect([await statusWith(metadata.uid), await statusWith('another')]).toEqual([0, 125])
    })

    it('passes doctor and backend test', async () => {
      expect(await w.ok('doctor')).toContain('a dry run of a pod was admitted')
      expect(await w.ok('backend', 'test', 'kubernetes', '--yes')).toMatch(/passed the test\. It tested only 0\.1cpu-0\.125gb in .*\n$/)
      expect(await w.objects()).toHaveLength(1)
    })
  })

  it('runs a synced command in direct mode, and lets the guard stop an idle pod, which cleanup deletes', async () => {
    const w = await open(cluster(), 'direct', { full: true, pollSeconds: 1 })
    // A watcher would delete the pod before its guard stops it.
    const unwatched = { env: { LEASEHOLD_AUTO_CLEANUP: 'off' } }
    expect(await w.box.cli(['warmup', '--id', id, '--provider', 'kubernetes'], unwatched)).toMatchObject({ status: 0 })
    const [pod] = (await w.objects()).map((name) => name.slice('pod/'.length))
    expect(await w.ok('cleanup', '--provider', 'kubernetes', '--dry-run')).toContain('not_expired')
    await w.ok('heartbeat', id, '--idle', '1s')
    w.box.write({ file: 'synced' })
    expect(await w.ok('run', '--provider', 'kubernetes', '--sync', '--', 'cat', 'file')).toBe('synced')
    await w.reaches(pod, 'Succeeded')
    await w.ok('cleanup', '--provider', 'kubernetes', '--dry-run')
    expect(await w.objects()).toEqual(groupOf(pod))
    await w.ok('cleanup', '--provider', 'kubernetes')
    await deletionIsVerified(w.box, w.root)
    expect(await w.objects()).toEqual([])
  })

  it('uses in-cluster credentials without a kubeconfig', async () => {
    const w = await kubernetesWorld(cluster())
    const account = join(w.root, 'run/secrets/kubernetes.io/serviceaccount')
    mkdirSync(account, { recursive: true })
    copyFileSync(join(cluster().folder, 'tls.crt'), join(account, 'ca.crt'))
    writeFileSync(join(account, 'token'), await w.account())
    writeFileSync(join(account, 'namespace'), w.namespace)
    const env = { KUBECONFIG: '', KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(w.proxy.port) }
    const box = boxAt(w.root, id, { ...env, LEASEHOLD_DATA: w.root })
    const script = `mount --bind "$HOME/run" /run; "$0" "$@" > /dev/null; "$0" run --provider kubernetes -- echo ran`
    const { ended } = box.start(['unshare', '--mount', 'sh', '-ec', script, executable, ...addBackend('kubernetes', w.settings)])
    expect(await ended).toMatchObject({ status: 0, out: 'ran\n' })
  })

  const { creates, title, timeout } = crashSize('kubernetes')
  it(title, { timeout }, async () => {
    const w = await kubernetesWorld(cluster(), { full: true })
    let pods = 0
    const { machines } = await createUnderCrashes({
      provider: 'kubernetes',
      env: { LEASEHOLD_KUBERNETES_CALLS_PER_SECOND: 'any' },
      config: { ...w.config, createDeadlineSeconds: 30 },
      arm: ({ launched, loses }) =>
        w.proxy.inject(async ({ line }, forward) => {
          if (line.startsWith('GET')) return undefined
          const answer = await forward()
          if (line.endsWith('/pods') && answer.status === 201) await (pods++, launched())
          return loses() ? 'drop' : answer
        }),
    })
    expect([await w.objects(), pods]).toEqual([machines.flatMap(groupOf).toSorted(), creates])
  })
}
