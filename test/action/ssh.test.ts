/** The action against moto, with a real guest behind the instance. */
import { mkdtempSync, readFileSync, realpathSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { boxAt } from '../cli/boxes/box.ts'
import { awsCli, withAws } from '../support/aws/suite.ts'
import { freePort, request, startCoordinator } from '../support/coordinator.ts'
import { awsWithGuest } from '../support/guest/aws.ts'
import { guestSuite } from '../support/guest/index.ts'
import { removeFolder } from '../support/remove-folder.ts'
import { until } from '../support/until.ts'
import { startJob } from './runner.ts'

withAws('aws', () => {
  guestSuite('with a guest', () => {
    it('syncs, runs and downloads over SSH in two steps, and terminates the instance', { timeout: 240_000 }, async () => {
      const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-action-ssh-')))
      const aws = await awsWithGuest(root)
      const coordinator = await startCoordinator({ data: root, port: await freePort(), env: aws.env })
      onTestFinished(async () => {
        await coordinator.kill()
        await aws.stop()
        removeFolder(root)
      })
      const box = boxAt(root, null, { LEASEHOLD_DATA: root })
      expect(await box.cli(aws.addBackend)).toMatchObject({ status: 0 })
      box.write({ 'test.sh': 'echo "$(id -un) $GREETING" > result\n' })
      const inputs = { url: coordinator.url, token: coordinator.token(), backend: 'aws', sync: true, env: 'GREETING=hi', run: 'sh test.sh' }
      const job = startJob(inputs, { env: { PATH: aws.env.PATH }, workspace: box.folder })

      expect(await job.main().ended).toMatchObject({ status: 0 })
      const second = job.step('echo again >> result', 'leasehold-shell {0} --download result --download-to out')
      expect(await second.ended).toEqual({ status: 0, log: '' })
      expect(readFileSync(join(box.folder, 'out/result'), 'utf8')).toBe('ubuntu hi\nagain\n')
      expect(await job.post()).toEqual({ status: 0, log: expect.not.stringContaining('::warning') })

      const lease = async () => (await request(coordinator, coordinator.token(), 'GET', `/v1/leases/${job.outputs().id}`)).body.lease
      await until(async () => (await lease()).cleanup.state === 'gone', 'the deletion is verified', 60_000)
      expect(await awsCli(aws.proxy, 'ec2', 'describe-instances', '--query', 'Reservations[].Instances[].State.Name')).toEqual([
        'terminated',
      ])
    })
  })
})
