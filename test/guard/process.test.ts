import { execFileSync, spawnSync } from 'node:child_process'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { processAlive } from '../../src/lib/host.ts'
import type { ResourceIdentity } from '../../src/providers/contract.ts'
import { createProcessProvider } from '../../src/providers/process/index.ts'
import { context } from '../../src/plugin/conformance/request.ts'
import { type Boxes, openBoxes, running, uniqueSleep } from '../providers/process/support.ts'
import { type DirectBoxes, bornMs, directBoxes } from '../../src/plugin/conformance/direct-boxes.ts'
import { until } from '../support/until.ts'
import { guardSuite, stopped } from './suite.ts'

const namespaces = spawnSync('unshare', ['--user', '--map-current-user', '--pid', '--fork', '--kill-child', '--', 'true']).status === 0
const folderOf = ({ facts }: ResourceIdentity): string => facts['folder'] as string
const signal = ({ facts }: ResourceIdentity, name: NodeJS.Signals): boolean => process.kill(Number(facts['pid']), name)
const alive = ({ facts }: ResourceIdentity): boolean => processAlive(Number(facts['pid']), facts['startTicks'] as string)

for (const mode of ['namespace', 'session'])
  describe.skipIf(process.platform !== 'linux' || (mode === 'namespace' && !namespaces))(`the guard of a ${mode} box`, () => {
    let boxes: Boxes
    let direct: DirectBoxes
    beforeEach(() => {
      boxes = openBoxes({ mode, graceSeconds: 0 })
      direct = directBoxes(boxes)
    })
    afterEach(() => boxes.dispose())

    const tenant = async (resource: ResourceIdentity): Promise<() => boolean> => {
      const seconds = uniqueSleep()
      boxes.run(resource, ['sh', '-c', `trap "" TERM; exec sleep ${seconds}`])
      const runs = (): boolean => running('sleep', seconds).length === 1
      await until(runs, 'the command runs')
      return runs
    }

    guardSuite(() => ({
      ...boxes,
      async tamper(resource, script) {
        execFileSync('sh', ['-c', script], { cwd: folderOf(resource) })
        signal(resource, 'SIGHUP')
      },
      async pause(resource) {
        signal(resource, 'SIGSTOP')
        return async () => signal(resource, 'SIGCONT')
      },
    }))

    it('ends a command that ignores TERM, and refuses a touch that comes meanwhile', async () => {
      const resource = await direct.make()
      const runs = await tenant(resource)
      await direct.move(resource, { state: 'expired' })
      await until(async () => (await direct.read(resource)).guard?.kind === 'ended', 'the guard has decided')
      expect(await direct.move(resource, {})).toMatchObject({ kind: 'ended' })
      expect((await stopped(direct, resource)).labels).toMatchObject({ state: 'expired' })
      expect(runs()).toBe(false)
    })

    it('reports no heartbeat as done during its final check', async () => {
      const resource = await direct.make()
      writeFileSync(join(folderOf(resource), 'ending'), '')
      expect(await direct.move(resource, {}, bornMs, context(200))).toMatchObject({ kind: 'unknown' })
      signal(resource, 'SIGHUP')
      expect(await direct.move(resource, {})).toEqual({ kind: 'moved' })
    })

    if (mode === 'session')
      it('is not armed once it was killed and a command runs on', async () => {
        const resource = await direct.make()
        await tenant(resource)
        signal(resource, 'SIGKILL')
        await expect.poll(async () => (await direct.read(resource)).guard).toMatchObject({ kind: 'unarmed' })
      })

    if (mode === 'namespace')
      it('goes by the labels that it last read once the data folder is gone', async () => {
        const kept = await direct.make(direct.request({ idleSeconds: 4, keep: true }))
        const idle = await direct.make(direct.request({ idleSeconds: 4 }))
        const away = `${boxes.dataFolder}.away`
        renameSync(boxes.dataFolder, away)
        try {
          const there = directBoxes({ ...boxes, provider: createProcessProvider({ dataFolder: away }) })
          expect(await there.move(kept, {})).toMatchObject({ kind: 'unknown', error: expect.stringContaining('was moved') })
          signal(kept, 'SIGHUP')
          await until(() => !alive(idle), 'the box stops')
          expect(alive(kept)).toBe(true)
        } finally {
          rmSync(boxes.dataFolder, { recursive: true, force: true })
          renameSync(away, boxes.dataFolder)
        }
      })
  })
