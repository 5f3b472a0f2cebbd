/** Each deleter against each state of a box, from real records through the gatherer. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { reasonsFor } from '../../src/model/lease/stay.ts'
import { openClaims } from '../../src/store/claims.ts'
import { detachedRecord } from '../../src/store/detached.ts'
import { gatherStays } from '../../src/store/stays.ts'
import { unsavedRecord } from '../../src/store/unsaved.ts'

const leaseID = 'lh_0123456789ab'
const deleters = ['stop_named', 'stop_tree', 'cleanup', 'automatic']

const reasonsOf = async (deleter, { unsaved, running, detached, use = 'none', isKept = false, waits, ...caller }) => {
  const data = mkdtempSync(join(tmpdir(), 'lh-stays-'))
  onTestFinished(() => rmSync(data, { recursive: true }))
  const claims = openClaims(data)
  const { folder } = claims.privateFiles(leaseID)
  if (unsaved) unsavedRecord(folder).add(unsaved)
  if (detached) detachedRecord(folder).write({ id: 'one', state: detached })
  const entry = running && (await unsavedRecord(folder).open(running))
  const stays = await gatherStays(claims, deleter, {
    leaseID,
    isKept,
    waits,
    readUse: () => use,
    caller: { isCi: false, isUnreadOnOtherBranch: async () => false, readDetachedInBox: async () => 'none', ...caller },
  })
  entry?.close(null)
  return reasonsFor(deleter, stays).join()
}

const download = { kind: 'download', paths: ['out'] }
const edits = { kind: 'edits', checkout: 'a', state: 'unfinished' }
const thrice = (reason) => [reason, reason, reason]

it.each([
  ['is idle', {}, ['', '', '', '']],
  ['is kept', { isKept: true }, ['', ...thrice('kept')]],
  ['runs a command', { use: 'command' }, ['', ...thrice('in_use')]],
  ['is open in a program', { use: 'program' }, ['', ...thrice('open')]],
  ['failed a download', { unsaved: download }, ['awaiting_fetch', ...thrice('unsaved_results')]],
  ['failed a download in CI', { unsaved: download, isCi: true }, ['', ...thrice('unsaved_results')]],
  ['lacked a path to download', { unsaved: { ...download, absent: ['out'] } }, ['', ...thrice('unsaved_results')]],
  ['has a download under way', { running: download }, ['', ...thrice('unsaved_results')]],
  ['has edits in CI', { unsaved: edits, isCi: true }, ['awaiting_fetch', ...thrice('unsaved_results')]],
  ['has unread output', { detached: 'unread' }, ['', 'detached', '', 'detached']],
  [
    "has another branch's output",
    { detached: 'unread', isUnreadOnOtherBranch: async () => true },
    ['other_branch', 'detached', '', 'detached'],
  ],
  ['has output that was read', { detached: 'read' }, ['', '', '', 'output']],
  ["runs another computer's command", { readDetachedInBox: async () => 'unread' }, ['', 'detached', '', '']],
  ['does not answer', { readDetachedInBox: async () => 'unchecked' }, ['', 'unchecked', '', '']],
  ['waits', { waits: { since: 0, waitMs: 1 } }, ['', '', '', 'waiting']],
])('a box that %s', async (_state, box, expected) => {
  expect(await Promise.all(deleters.map((deleter) => reasonsOf(deleter, box)))).toEqual(expected)
})

it("enters only a work tree's other box whose records give no reason", async () => {
  const readDetachedInBox = vi.fn<() => Promise<string>>(async () => 'none')
  for (const deleter of ['stop_named', 'cleanup', 'automatic']) await reasonsOf(deleter, { readDetachedInBox })
  await reasonsOf('stop_tree', { readDetachedInBox, unsaved: download })
  expect(readDetachedInBox).not.toHaveBeenCalled()
  await reasonsOf('stop_tree', { readDetachedInBox })
  expect(readDetachedInBox).toHaveBeenCalledOnce()
})
