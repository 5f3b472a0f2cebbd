/** The conditions of a delete step, each beside the case in which the deletion proceeds. */
import { expect, it } from 'vitest'
import { isUntagged, lacksOwnershipTags, whyNotInternal } from '../../src/model/removal/ownership.ts'
import { disk, machine } from './keeping/build.ts'
import { decideAfter, stepAfter } from './removal-scene.ts'

it.each([
  ['', 'binding m d'],
  ['orphan', 'binding m d'],
  ['bound', 'delete m'],
  ['orphan, bound', 'delete m'],
  ['alone', 'delete m'],
  ['alone, orphan', 'delete m'],
  ['alone, report mode', 'delete m'],
  ['alone, idle host', 'delete m'],
  ['bound, machine relabelled', 'delete m'],
  ['no cascade, bound, machine deleted', 'delete d'],
  ['internal disks, unrecorded disk, untagged disk, bound', 'delete m'],
  ['unrecorded disk, second disk from the launch', 'binding m d x'],
  ['flag off, bound, disk has the saved label, saved label recorded', 'delete m'],
  ['alone, machine absent', 'finish'],
  ['lost response', 'machine'],
  ['alone, host, orphan', 'delete m'],
  ['alone, host, host release off', 'delete m'],
  ['alone, orphan, host release off', 'delete m'],
  ['alone, machine absent, just ordered', 'finish'],
  ['alone, machine absent, direct expiry', 'finish'],
  ['orphan, disk not in the plan, unlisted disks', 'binding m d'],
  ['alone, no cascade', 'binding m'],
  ['orphan, lost response', 'binding m d'],
])('after "%s" the removal proceeds: %s', (changes, step) => expect(stepAfter(changes)).toBe(step))

it.each([
  ['alone, hold', 'blocked'],
  ['alone, retained', 'blocked'],
  ['alone, closed', 'none'],
  ['alone, exhausted', 'exhausted'],
  ['alone, in review', 'none'],
  ['alone, version 3', 'review'],
  ['alone, other account', 'other-account'],
  ['alone, unknown account', 'failed'],
  ['alone, other attempt', 'review'],
  ['alone, backend deleted', 'give-up'],
  ['alone, machine unreadable', 'failed'],
  ['alone, machine replaced', 'failed'],
  ['alone, machine labelled', 'blocked'],
  ['alone, machine untagged', 'failed'],
  ['alone, machine badly signed', 'failed'],
  ['alone, machine has a foreign disk', 'blocked'],
  ['alone, vanished', 'failed'],
  ['alone, call accepted', 'verifying'],
  ['alone, direct expiry', 'blocked'],
  ['alone, idle host, host release off', 'blocked'],
  ['alone, machine absent, just created', 'invisible'],
  ['alone, machine absent, account lost after a read', 'failed'],
  ['alone, corrupt identity', 'review'],
  ['alone, corrupt planned', 'review'],
  ['alone, corrupt baseline', 'review'],
  ['alone, corrupt progress', 'review'],
  ['alone, orphan, report mode', 'blocked'],
  ['alone, orphan, machine relabelled', 'drop'],
  ['alone, orphan, machine renamed', 'drop'],
  ['alone, orphan, machine stopped', 'drop'],
  ['alone, orphan, machine in another state', 'drop'],
  ['alone, orphan, machine attached', 'drop'],
  ['alone, orphan, machine has an attachment', 'blocked'],
  ['alone, orphan, seen stopped', 'drop'],
  ['disk unreadable', 'failed'],
  ['disk labelled', 'blocked'],
  ['machine has a foreign disk', 'blocked'],
  ['group unreadable', 'failed'],
  ['group lacks the disk', 'failed'],
  ['direct expiry', 'blocked'],
  ['disk absent, just created', 'invisible'],
  ['disk absent, stop on absence', 'review'],
  ['machine absent, version 1', 'review'],
  ['second disk from the launch', 'blocked'],
  ['lost response, machine untagged', 'review'],
  ['unrecorded disk, disk labelled', 'blocked'],
  ['unrecorded disk, disk of another ref', 'failed'],
  ['unrecorded disk, disk badly signed', 'failed'],
  ['unrecorded disk, disk with another token', 'failed'],
  ['unrecorded disk, disk in another account', 'failed'],
  ['unrecorded disk, untagged disk', 'failed'],
  ['unrecorded disk, second disk attached later', 'blocked'],
  ['unrecorded disk, second disk created earlier', 'blocked'],
  ['unrecorded disk, second disk of unknown age', 'blocked'],
  ['unrecorded disk, second disk from the launch, unknown launch time', 'blocked'],
  ['unrecorded disk, flag off, disk without a token', 'failed'],
  ['internal disks, unrecorded disk, untagged disk, disk detached', 'failed'],
  ['internal disks, unrecorded disk, untagged disk, disk with another token', 'failed'],
  ['internal disks, unrecorded disk, untagged disk, machine going', 'failed'],
  ['internal disks, unrecorded disk, untagged disk, machine absent', 'failed'],
  ['internal disks, unrecorded disk, untagged disk, bound, disk of another ref', 'failed'],
  ['orphan, machine relabelled', 'drop'],
  ['orphan, disk moved', 'drop'],
  ['orphan, disk absent, stop on absence', 'drop'],
  ['orphan, bound, disk relabelled', 'drop'],
  ['orphan, bound, machine renamed', 'drop'],
  ['bound, disk unreadable', 'failed'],
  ['bound, disk labelled', 'blocked'],
  ['bound, disk moved', 'blocked'],
  ['bound, disk of another ref', 'failed'],
  ['bound, direct expiry', 'blocked'],
  ['bound, flag off', 'cascades'],
  ['bound, disk absent, just created', 'invisible'],
  ['bound, disk absent, stop on absence', 'review'],
  ['bound, absence acknowledged', 'lapsed d'],
  ['bound, machine deleted', 'verifying'],
  ['bound, machine deleted, disk has the saved label, saved label recorded', 'blocked'],
  ['flag off, bound', 'label d'],
  ['flag off, bound, disk has the saved label', 'labelled d'],
  ['flag off, bound, saved label recorded', 'label d'],
  ['no cascade, bound, disk detached', 'failed'],
  ['no cascade, bound, machine attached', 'failed'],
  ['no cascade, bound, machine deleted, disks wait', 'postponed'],
  ['no cascade, bound, machine deleted, vanished, machine reappeared', 'failed'],
  ['no cascade, bound, machine deleted, disk moved', 'blocked'],
  ['no cascade, bound, machine deleted, exhausted', 'exhausted'],
  ['bound, stop on absence, untagged disk', 'failed'],
  ['bound, stop on absence, hold', 'blocked'],
  ['lost response, hold', 'blocked'],
  ['bound, machine deleted, no cascade', 'cascades'],
  ['orphan, bound, disks wait', 'failed'],
  ['bound, stop on absence, exhausted', 'exhausted'],
  ['alone, machine deleted', 'failed'],
  ['alone, host, orphan, host release off', 'blocked'],
  ['alone, machine absent, direct expiry, just ordered', 'invisible'],
  ['orphan, disk not in the plan', 'drop'],
  ['no cascade, orphan, disk not in the plan, unlisted disks', 'drop'],
  ['unrecorded disk, orphan, disk not in the plan, unlisted disks', 'drop'],
  ['unrecorded disk, orphan, second disk from the launch', 'drop'],
])('after "%s" nothing is deleted: %s', (changes, step) => expect(stepAfter(changes)).toBe(step))

it.each([
  ['machine absent', ['d']],
  ['machine reclaimed', []],
  ['orphan, machine absent', undefined],
  ['disk absent', undefined],
])('after "%s" these disks wait in case someone is rescuing them: %j', (changes, ids) => {
  const { what, waitingDisks } = decideAfter(`no cascade, ${changes}`)
  expect([what, waitingDisks?.map(({ nativeId }) => nativeId)]).toEqual(['binding', ids])
})

it.each([
  ['bound, versions', [{ nativeId: 'd', version: '2' }]],
  ['no cascade, bound, versions', []],
  ['bound', []],
])('after "%s" the delete call requires these versions of its cascade: %j', (changes, along) => {
  expect(decideAfter(changes).along).toEqual(along)
})

it.each([
  [null, {}, true, true],
  [null, { team: 'db' }, true, false],
  [null, null, false, false],
  [null, undefined, false, false],
  ['other', {}, false, false],
])('a disk with the ref %s and the labels %j lacks ownership tags: %s; is untagged: %s', (ref, labels, ...expected) => {
  const found = { tags: { ref, installation: null }, labels }
  expect([lacksOwnershipTags(found), isUntagged(found)]).toEqual(expected)
})

it('an untagged disk is a member only if it is attached to its machine alone', () => {
  const isMember = (attachedTo) => whyNotInternal(disk({ attachedTo, fixedAttemptToken: 'token' }), machine(), 'token') === null
  expect([['m'], ['other'], ['m', 'other'], undefined].map(isMember)).toEqual([true, false, false, false])
})
