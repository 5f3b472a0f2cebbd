/** `backend test --full` on a real Engine, whole and killed at each step, beside another installation's live box and orphan. */
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { executable } from '../support/coordinator.ts'
import { addBackend } from '../support/guest/cloud.ts'
import { dockerAt, readEngine } from '../support/services/docker-command.ts'
import { dockerEngine, withOwnDocker } from '../support/services/docker-suite.ts'
import { until } from '../support/until.ts'
import { imitateMac } from '../system/mac.ts'
import { checksWith, computerAt, expectPass, newRoot, printedCleanup, slow } from './world.ts'

const startTest = async (context) => {
  const { host, image } = await dockerEngine()
  const computer = computerAt(newRoot(context))
  await computer.ok(addBackend('docker', { host, image }))
  const test = computer.start([executable, 'backend', 'test', 'docker', '--full'])
  const reaches = (text) => until(() => (test.said.out + test.said.err).includes(text), `the test prints "${text}"`, 300_000)
  return { ...computer, ...test, reaches }
}

const everything = async () => {
  const { host } = await dockerEngine()
  const containers = (await readEngine(host, '/containers/json', { all: true })).map(({ Id, State }) => `${Id} ${State}`)
  const others = [...(await readEngine(host, '/networks')), ...((await readEngine(host, '/volumes')).Volumes ?? [])]
  return new Set([...containers, ...others.map(({ Name }) => Name)])
}

withOwnDocker('on Docker', () => {
  it('passes, and a cleanup leaves it alone while it runs', slow, async (context) => {
    const before = await everything()
    const test = await startTest(context)
    await test.reaches('ok      orphan')
    expect(checksWith('skipped', await test.ok(printedCleanup(test.said.err)))).toEqual(['earlier'])
    expectPass((await test.ended).out)
    expect(await everything()).toEqual(before)
  })

  it('passes on an imitated Mac, without a backend', slow, async (context) => {
    const [{ host, image }, root] = [await dockerEngine(), newRoot(context)]
    const mac = imitateMac(join(root, 'mac'), executable)
    const computer = computerAt(root, { LEASEHOLD_DOCKER_HOST: host })
    expectPass((await computer.start([mac, 'backend', 'test', 'docker', '--full', '--image', image]).ended).out)
  })

  describe('beside another installation', slow, () => {
    let neighbour, theirs, removeRoot
    // A test that is killed here leaves an orphan and a live lease.
    beforeAll(async () => {
      const onTestFinished = (remove) => {
        removeRoot = remove
      }
      neighbour = await startTest({ onTestFinished })
      await neighbour.reaches('ok      crash')
      neighbour.child.kill('SIGKILL')
      await neighbour.ended
      theirs = await everything()
    }, slow.timeout)
    afterAll(() => removeRoot())

    const passed = ['create', 'moved', 'orphan', 'timer', 'crash', 'report', 'spare', 'collect'].map((name) => `ok      ${name}`)
    it.concurrent.for(['if this test is killed', ...passed])(
      'is killed after "%s", and its printed command cleans up',
      async (line, context) => {
        const test = await startTest(context)
        await test.reaches(line)
        test.child.kill('SIGKILL')
        const { err } = await test.ended
        expect(test.rehearsals()).toHaveLength(1)
        await test.ok(printedCleanup(err))
        expect(test.rehearsals()).toEqual([])
      },
    )

    it.concurrent.for(['ok      create', 'ok      orphan', 'ok      report'])(
      'cleans up by itself after Ctrl-C at "%s"',
      async (line, context) => {
        const test = await startTest(context)
        await test.reaches(line)
        process.kill(-Number(test.child.pid), 'SIGINT')
        const { status, out } = await test.ended
        expect([status, checksWith('ok', out).at(-1), test.rehearsals()], out).toEqual([1, 'cleanup', []])
        expect(out).toContain('The test was interrupted')
      },
    )

    it("has left exactly the other installation's boxes, which still run", async () => {
      expect([...theirs].filter((one) => one.endsWith(' running'))).toHaveLength(2)
      expect(await everything()).toEqual(theirs)
    })

    it('deletes an orphan that has stopped since, as after a reboot', async () => {
      const docker = dockerAt((await dockerEngine()).host)
      for (const one of theirs) if (one.endsWith(' running')) await docker('stop', one.split(' ')[0])
      await neighbour.ok(printedCleanup((await neighbour.cli(['doctor'])).out))
      expect((await neighbour.cli(['doctor'])).out).not.toContain('--cleanup')
      expect([...(await everything())].filter((name) => !['bridge', 'host', 'none'].includes(name))).toEqual([])
    })
  })
})
