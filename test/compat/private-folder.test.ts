import { cpSync, globSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { readRecord } from '../../src/box/tree/record.ts'
import { openClaims } from '../../src/store/claims.ts'
import { gatherStays } from '../../src/store/stays.ts'
import { scratchFolder } from '../support/git.ts'

const fixtures = globSync(join(import.meta.dirname, 'fixtures/*/private'))

describe.each(fixtures.map((path) => [basename(dirname(path)), path]))("a lease's private folder of release %s", (_, fixture) => {
  const restore = () => {
    const { folder, remove } = scratchFolder()
    onTestFinished(remove)
    cpSync(fixture, folder, { recursive: true })
    const claims = openClaims(folder)
    const [leaseID] = claims.ids()
    const reasons = async () =>
      (await gatherStays(claims, 'automatic', { leaseID, isKept: false, readUse: () => 'none' })).map(({ reason }) => reason)
    return { reasons, own: claims.privateFiles(leaseID).folder }
  }

  it('still keeps the box for its unsaved edits and its job', async () => {
    const { reasons, own } = restore()
    expect(await reasons()).toEqual(expect.arrayContaining(['unsaved_results', 'detached']))
    rmSync(own, { recursive: true })
    expect(await reasons()).toEqual([])
  })

  it('still says what was sent, and from which branch', () => {
    const [file] = globSync(join(restore().own, 'checkouts/*/synced.json'))
    const { sent, head } = readRecord(file)
    expect([...sent.keys()]).toEqual(['code', 'rows'])
    expect(sent.get('code').hash).toBe('644:mqHETHRYdxLeakQvz/bwvhRMGn4=')
    expect(head.branch).toBe('main')
  })
})
