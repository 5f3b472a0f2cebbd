/** The record of a box's unsaved results, with a coordinator and without. */
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { unsavedRecord } from '../../src/store/unsaved.ts'
import { sh } from '../cli/boxes/checkout.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { openWorkTree } from './work-tree-world.ts'
import { modes, slow } from './world.ts'

withDocker('unsaved results', () =>
  describe.each(modes)('%s', slow, (mode) => {
    it('stay on record until they are fetched, and every stop knows of them', async () => {
      const { cli, ok, begin, home, unsaved, boxes, claims } = await openWorkTree(mode)
      await (await begin('--sync-back')).kill()
      const [id] = claims.ids()
      await ok('run --no-sync -- echo made > new')
      expect((await cli('stop --reuse .')).status).toBe(2)
      expect((await cli('stop --mine', 'b')).err).toMatch(/unsaved results.*--sync-back in \S+\/a /)
      await ok('run --reuse other -- true')
      expect(await cli('run --reuse other --sync-back')).toMatchObject({
        status: 125,
        err: expect.stringContaining(`${id} may have edits`),
      })
      await (await begin('--reuse other --sync-back')).kill()
      const other = claims.ids().find((one) => one !== id)
      await ok(`run --id ${other} --reclaim -- true`, 'b')
      expect(await cli('stop --reuse other', 'b')).toMatchObject({ status: 2, err: expect.stringMatching(/--sync-back in \S+\/a /) })
      await ok(`cp ${other}:. all`, 'b')
      await ok('stop --reuse other', 'b')
      expect((await ok('run --sync-back')).err).not.toContain('may have edits')
      expect([home('cat new'), unsaved()]).toEqual(['made\n', []])

      home('mkdir to; touch to/out')
      expect((await cli('run --download out/x --download log --download-to to -- mkdir out; touch out/x log')).status).toBe(125)
      await ok(`cp ${id}:out ${id}:code .`, 'b')
      expect(unsaved()).toMatchObject([{ paths: ['log'] }])
      expect((await cli('stop .')).err).toContain('did not save')
      expect((await ok(`stop ${id}`)).err).toContain('the download of log')
      expect(await boxes()).toEqual({})
    })

    it.runIf(mode === 'direct')('include the archive of a replaced result, which a copy of the working folder leaves out', async () => {
      const { cli, ok, home, unsaved, claims } = await openWorkTree(mode)
      home('mkdir to to/code; touch to/code/obstacle')
      expect((await cli('run --download code --download-to to -- seq 999 > code')).status).toBe(125)
      const [id] = claims.ids()
      const [, copy] = /Copy them with "leasehold (cp [^"]+)"/.exec((await ok('run --sync-limit 1KB -- true')).err)
      await ok(`cp ${id}:. all`, 'b')
      expect(await cli('stop --reuse .')).toMatchObject({ status: 2, err: expect.stringContaining('replaced-1.tar') })
      await ok(copy.replace(/\S+$/, '../rescued/'))
      expect([home(`tar -xOf ../rescued/replaced-1.tar | wc -l`).trim(), unsaved()]).toEqual(['999', []])
      // As while a sync is still making its archive.
      const paths = ['.leasehold-tree/replaced-2.tar']
      unsavedRecord(claims.privateFiles(id).folder).add({ kind: 'download', paths })
      expect([(await cli(`cp ${id}:${paths[0]} .`)).status, unsaved()]).toMatchObject([1, [{ paths }]])
      await ok('run --detach -- true')
      await ok('logs . --follow')
      expect([(await cli(`cp ${id}:${paths[0]} .`)).status, unsaved()]).toMatchObject([1, [{ paths }]])
    })

    it.runIf(mode === 'direct')('include both records of version 0.4, which a copy from the stopped box ends', async () => {
      const { ok, claims, unsaved, reboot } = await openWorkTree(mode)
      await ok('run -- true')
      const [claim] = claims.list().claims
      const until = () => Math.max(...claims.resultFacts(claim.leaseID).unsavedAt)
      await claims.write(claim, { ...claim, labels: { ...claim.labels, unsavedAt: '1000' } })
      expect(until()).toBe(1000)
      sh(
        join(claims.privateFiles(claim.leaseID).folder, 'checkouts'),
        'cd *; mkdir synced.json.runs; cp synced.json synced.json.runs/2000-ab',
      )
      expect(until()).toBe(2000)
      await reboot()
      await ok(`cp ${claim.slug}:code .`, 'b')
      expect(unsaved()).toMatchObject([{ kind: 'unknown' }, { kind: 'edits' }])
      await ok(`cp ${claim.slug}:. all`, 'b')
      expect([unsaved(), until()]).toEqual([[], -Infinity])
    })
  }),
)
