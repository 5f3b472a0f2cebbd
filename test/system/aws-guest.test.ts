/** The real executable against moto, with a real guest behind the instance. */
import { existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { boxAt } from '../cli/boxes/box.ts'
import { backgroundWriter, instantFailure, mishaps } from '../cli/boxes/long-job.ts'
import { awsCli, withAws } from '../support/aws/suite.ts'
import { freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { awsWithGuest } from '../support/guest/aws.ts'
import { deletionIsVerified, runSynced } from '../support/guest/cloud.ts'
import { guestSuite } from '../support/guest/index.ts'
import { until } from '../support/until.ts'
import { withNotes } from '../../src/model/direct/auto-cleanup.ts'
import { openClaims } from '../../src/store/claims.ts'
import { unpackBefore } from '../chaos/before.ts'
import { keepPunctual, wakeWatcher } from '../support/watcher.ts'

withAws('aws', () => {
  guestSuite('with a guest', () => {
    let root, aws, box
    beforeEach(async () => {
      root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-aws-guest-')))
      aws = await awsWithGuest(root)
      box = boxAt(root, null, { ...aws.env, LEASEHOLD_DATA: root })
    })
    afterEach(async () => {
      await killCoordinators()
      await aws.stop()
      rmSync(root, { recursive: true })
    })

    const ok = async (...words) => {
      const ran = await box.cli(words)
      expect([ran.status, ran.err]).toEqual([0, expect.any(String)])
      return ran
    }
    const setUp = async (mode) => {
      if (mode === 'brokered') await startCoordinator({ data: root, port: await freePort(), env: aws.env })
      await ok(...aws.addBackend)
    }
    const nothingIsLeft = async () => {
      await deletionIsVerified(box, root)
      const states = awsCli(aws.proxy, 'ec2', 'describe-instances', '--query', 'Reservations[].Instances[].State.Name')
      const keys = awsCli(aws.proxy, 'ec2', 'describe-key-pairs', '--query', 'KeyPairs')
      expect([await states, await keys]).toEqual([['terminated'], []])
    }

    it.each(['brokered', 'direct'])(
      'runs a command on the synced work tree, %s, and deletes the machine',
      { timeout: 240_000 },
      async (mode) => {
        await setUp(mode)
        const token = await runSynced(box, root, 'aws', { user: 'ubuntu' })
        expect(token === '').toBe(mode === 'direct')
        if (token !== '') expect(JSON.stringify(aws.instance())).not.toContain(token)
        await nothingIsLeft()
      },
    )

    it.each(['brokered', 'direct'])(
      'enters a retained box, and does not wait for a terminated one, %s',
      { timeout: 240_000 },
      async (mode) => {
        await setUp(mode)
        const [kept, lost] = ['lh_00000000000a', 'lh_00000000000b']
        const boot = aws.proxy.onLaunch
        aws.proxy.onLaunch = () => {}
        const { cloudID } = JSON.parse((await ok('warmup', '--provider', 'aws', '--id', lost, '--json')).out)
        await awsCli(aws.proxy, 'ec2', 'terminate-instances', '--instance-ids', cloudID)
        const { status, err } = await box.cli(['run', '--id', lost, '--', 'true'])
        expect([status, err]).toEqual([
          125,
          expect.stringMatching(/is terminated|no longer exists|is gone, and Leasehold did not delete it/),
        ])
        expect(err).not.toContain('waiting for SSH')

        aws.proxy.onLaunch = boot
        await ok('warmup', '--provider', 'aws', '--id', kept)
        expect((await ok('stop', kept, '--retain')).out).toContain('is retained')
        expect((await ok('ssh', kept, '--', 'id', '-un')).out).toBe('ubuntu\n')
        await ok('stop', kept)
      },
    )

    it.each(['brokered', 'direct'])('collects a detached job that fails at once, %s', { timeout: 240_000 }, async (mode) => {
      await setUp(mode)
      await instantFailure(box, ['--provider', 'aws'])
      await nothingIsLeft()
    })

    it('keeps the machine of a job while its background process writes', { timeout: 240_000 }, async () => {
      await setUp('direct')
      await backgroundWriter(box, ['--provider', 'aws'])
      await nothingIsLeft()
    })

    it.each(['brokered', 'direct'])('collects a detached job through mishaps, %s', { timeout: 600_000 }, async (mode) => {
      await setUp(mode)
      await mishaps(box, ['--provider', 'aws'], () => {
        const ssh = join(root, 'bin/ssh')
        const working = readFileSync(ssh)
        writeFileSync(ssh, '#!/bin/sh\necho "ssh: Network is unreachable" >&2; exit 255\n')
        aws.guest().cut()
        return () => writeFileSync(ssh, working)
      })
      await nothingIsLeft()
    })

    it('outlives its first backstop once it is extended', { timeout: 300_000 }, async () => {
      await setUp('brokered')
      const id = 'lh_00000000000e'
      await ok('warmup', '--provider', 'aws', '--id', id, '--ttl', '10m')
      await ok('extend', id, '--by', '1h')
      const tags = (verb, ...words) => awsCli(aws.proxy, 'ec2', verb, '--resources', aws.instance().id, '--tags', ...words)
      const keys = await awsCli(aws.proxy, 'ec2', 'describe-tags', '--query', "Tags[?starts_with(Key, 'leasehold_backstop_')].[Key, Value]")
      expect(keys).toEqual([[expect.stringMatching(/_[1-9]\d*$/), expect.stringMatching(/^4[345]\d\d-/)]])
      // The first backstop, as if its time had run out.
      await tags('create-tags', 'Key=leasehold_backstop_0,Value=0-0')
      const age = aws.guest().inGuest('var/lib/leasehold/age')
      const reads = new Set()
      await until(
        () => existsSync(age) && reads.add(readFileSync(age, 'utf8')).size > 3,
        'the guest has read its tags three more times',
        150_000,
      )
      expect([...reads].at(-1)).toContain(keys[0][1])
      expect((await ok('ssh', id, '--', 'id', '-un')).out).toBe('ubuntu\n')
      // Control: without the extension, the first backstop ends the machine.
      await tags('delete-tags', `Key=${keys[0][0]}`)
      await until(() => !aws.guest().running(), 'the guest has powered off', 80_000)
    })

    it("enters a fleet's box with the key of its holder", { timeout: 240_000 }, async () => {
      await setUp('brokered')
      await ok('fleet', 'create', 'ci', '--backend', 'aws', '--size', '1')
      await until(async () => (await ok('admin', 'instances', '--json')).out.includes('"idle"'), 'the box is ready', 60_000)
      expect((await ok('run', '--fleet', 'ci', '--', 'id', '-un')).out).toBe('ubuntu\n')
      await until(() => aws.instance().terminated, 'the used box is deleted')
    })

    it('lets the guard end an idle direct machine once no hold keeps it, and the watcher its key', { timeout: 400_000 }, async () => {
      await setUp('direct')
      const id = 'lh_0123456789ab'
      for (const _repeat of [1, 2]) await ok('warmup', '--provider', 'aws', '--id', id)
      expect(statSync(join(root, 'claim-files', id, 'id_ed25519')).mode & 0o777).toBe(0o600)
      await until(() => existsSync(aws.guest().inGuest('var/lib/leasehold/labels')), 'the guard has read its labels', 80_000)
      expect((await ok('ssh', id, '--', 'sudo', 'journalctl', '-o', 'cat', '-u', 'leasehold')).out).toContain('leasehold: armed')

      await ok('hold', 'add', id, '--reason', 'test')
      await ok('heartbeat', id, '--idle', '1s')
      const age = aws.guest().inGuest('var/lib/leasehold/age')
      const reads = new Set()
      await until(() => reads.add(readFileSync(age, 'utf8')).size > 12, 'the guard has read its tags more often than it needs', 150_000)
      const previous = unpackBefore({ commit: '05a51cc5' })
      onTestFinished(() => previous.remove())
      const elsewhere = mkdtempSync(join(root, 'colleague-'))
      const colleague = boxAt(elsewhere, null, { ...aws.env, LEASEHOLD_DATA: elsewhere })
      for (const words of [aws.addBackend, ['cleanup', '--adopt-expired']])
        expect(await colleague.start([previous.program, ...words]).ended).toMatchObject({ status: 0 })
      expect([aws.guest().running(), aws.instance().terminated]).toEqual([true, expect.toSatisfy((value) => !value)])

      // As if the hour after the hold had passed.
      await ok('hold', 'remove', id)
      keepPunctual(root)
      const claims = openClaims(root)
      const { claim } = claims.read(id)
      await claims.write(claim, withNotes(claim, { floorAt: '1', floorState: 'pending' }))
      await ok('list')
      await until(() => !aws.guest().running(), 'the guest has powered off', 80_000)
      // EC2 terminates an instance that shuts down, if it was launched to.
      expect(aws.instance().request.get('InstanceInitiatedShutdownBehavior')).toBe('terminate')
      await awsCli(aws.proxy, 'ec2', 'terminate-instances', '--instance-ids', aws.instance().id)
      await until(() => wakeWatcher(root, 'aws') === 'gone', 'the watcher has deleted the remains', 120_000)
      await nothingIsLeft()
      expect((await ok('receipt', id)).out).toMatch(/it (had )?expired when/)
    })
  })
})
