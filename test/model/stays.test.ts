/** Each deleter against each state of a box, from real records through the gatherer. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { reasonsFor } from '../../src/model/lease/stay.ts'
import { openClaims } from '../../src/store/claims.ts'
import { detachedRecord } from '../../src/store/detached.ts'
import { gatherStays } from '../../src/store/stays.ts'
import { unsavedRecord } from '../../src/store/unsaved.ts'

const leaseID = 'lh_0123456789ab'
const deleters = ['stop_named', 'stop_tree', 'cleanup', 'automatic']

const reasonsOf = async (deleter, { unsaved, running, detached, use = 'none', isKept = false, waits, role, isCi }) => {
  const data = mkdtempSync(join(tmpdir(), 'lh-stays-'))
  onTestFinished(() => rmSync(data, { recursive: true }))
  const claims = openClaims(data)
  const { folder } = claims.privateFiles(leaseID)
  if (unsaved) unsavedRecord(folder).add(unsaved)
  if (detached) detachedRecord(folder).write({ id: 'one', state: detached, role })
  const entry = running && (await unsavedRecord(folder).open(running))
  const stays = await gatherStays(claims, deleter, {
    leaseID,
    isKept,
    waits,
    readUse: () => use,
    isCi,
  })
  entry?.close(null)
  return reasonsFor(deleter, stays).join()
}

const download = { kind: 'download', paths: ['out'] }
const edits = { kind: 'edits', checkout: 'a', state: 'unfinished' }
const twice = (reason) => [reason, reason]
const unsaved = twice('unsaved_results')

it.each([
  ['is idle', {}, ['', '', '', '']],
  ['is kept', { isKept: true }, ['', 'kept', ...twice('kept')]],
  ['runs a command', { use: 'command' }, ['', 'in_use', ...twice('in_use')]],
  ['is open in a program', { use: 'program' }, ['', 'open', ...twice('open')]],
  ['failed a download', { unsaved: download }, [...twice('awaiting_fetch'), ...unsaved]],
  ['failed a download in CI', { unsaved: download, isCi: true }, ['', '', ...unsaved]],
  ['lacked a path to download', { unsaved: { ...download, absent: ['out'] } }, ['', '', ...unsaved]],
  ['has a download under way', { running: download }, ['', '', ...unsaved]],
  ['has edits in CI', { unsaved: edits, isCi: true }, [...twice('awaiting_fetch'), ...unsaved]],
  ['has an unread job', { detached: 'unread', role: 'job' }, ['', 'job', '', 'detached']],
  ['has an unread command of version 0.9', { detached: 'unread' }, ['', 'job', '', 'detached']],
  ['has a server', { detached: 'unread', role: 'server' }, ['', '', '', 'detached']],
  ['has output that was read', { detached: 'read' }, ['', '', '', 'output']],
  ['waits', { waits: { since: 0, waitMs: 1 } }, ['', '', '', 'waiting']],
])('a box that %s', async (_state, box, expected) => {
  expect(await Promise.all(deleters.map((deleter) => reasonsOf(deleter, box)))).toEqual(expected)
})
