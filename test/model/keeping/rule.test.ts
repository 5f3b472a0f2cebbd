import { describe, expect, it } from 'vitest'
import { planDiscard, withDiscarded } from '../../../src/model/keeping/discard.ts'
import { findSigns } from '../../../src/model/keeping/rule.ts'
import { scratchLabelOf } from '../../../src/model/keeping/scratch.ts'
import { effects, idOfSign, signKey } from '../../../src/model/keeping/signs.ts'
import { address, disk, factsOf, flagOff, keep, machine, now, orphan, recorded, savedLabel } from './build.ts'

const short = (signs) => signs.map((sign) => [sign.code, idOfSign(sign)].join(' ').trim()).join(', ')
const asked = (more) => ({ requested: { keepLabels: [], cascadeKinds: ['disk'], ...more } })
const withForeign = (labels = {}) => machine({ takesAlong: ['d', 'x'], dependents: [{ kind: 'disk', nativeId: 'x', labels }] })
const withClaim = (claim, more = {}) => machine({ dependents: [{ kind: 'claim', nativeId: 'c', ...claim }], ...more })
const scratch = { scratchLabel: 'role=scratch' }
const moved = { attachedTo: ['other'] }
const newer = { isNewerThanBackup: true }
const unrecorded = { companions: [] }

const cases = [
  ['an untouched group', [machine(), disk()], {}, ''],
  ['an untouched orphan', [machine(), disk()], orphan, ''],
  ['a group that is newer than a backup', [machine(), disk()], asked(newer), 'newer-than-backup m, newer-than-backup d'],
  ['such a box that has stopped', [machine({ existence: 'going' })], asked(newer), 'newer-than-backup m'],
  ['a hold', [machine()], { block: 'hold 1' }, 'blocked'],
  ['a retention', [machine()], { isRetained: true }, 'retained'],
  ['a retention of nothing', [], { isRetained: true }, ''],
  ['a protection', [machine({ protection: 'on' })], {}, 'protection m'],
  ['a label on a disk', [machine(), disk(keep)], {}, 'keep-label d'],
  ['a label that says no', [machine({ labels: { DoNotDelete: ' No ' } })], {}, ''],
  ['a label on a machine that is being deleted', [machine({ ...keep, existence: 'going' })], {}, ''],
  ['a requested label', [machine(keep)], asked({ keepLabels: ['donotdelete'] }), ''],
  [
    'its second spelling',
    [machine({ labels: { DoNotDelete: '', 'do-not-delete': '' } })],
    asked({ keepLabels: ['donotdelete'] }),
    'keep-label m',
  ],
  ['a label that nobody can have added', [machine(keep)], asked({ keepLabels: 'all' }), ''],
  ['an annotation', [machine({ annotations: keep.labels })], {}, 'keep-annotation m'],
  ['a requested annotation', [machine({ annotations: keep.labels })], asked({ keepAnnotations: ['donotdelete'] }), ''],
  ['a plain claim', [withClaim({})], {}, ''],
  [
    'a marked claim',
    [withClaim({ ...keep, annotations: keep.labels, protection: 'on' })],
    {},
    'protection c, keep-label c, keep-annotation c',
  ],
  ['the used volume of an exited container', [withClaim({ usedBy: ['container x'] }, { existence: 'going' })], {}, 'used-elsewhere c'],
  ['a foreign disk', [withForeign({ role: 'scratch' })], {}, 'foreign-cascade x'],
  ['a scratch disk', [withForeign({ role: 'scratch', team: 'web' })], scratch, ''],
  ['a disk with another value', [withForeign({ role: 'data' })], scratch, 'foreign-cascade x'],
  ['an unread disk beside a scratch disk', [{ ...withForeign({ role: 'scratch' }), takesAlong: ['x', 'y'] }], scratch, 'foreign-cascade y'],
  ['an unread disk', [machine({ takesAlong: ['y'] })], scratch, 'foreign-cascade y'],
  ['a labelled scratch disk', [withForeign({ role: 'scratch', ...keep.labels })], scratch, 'keep-label x'],
  ["an orphan's scratch disk", [withForeign({ role: 'scratch' })], { ...scratch, ...orphan }, 'foreign-cascade x'],
  ['a moved address', [machine(), address(moved)], {}, 'attached-elsewhere a'],
  ['a machine that is attached to something', [machine(moved)], {}, ''],
  ['a flag that is off', [disk(), machine(flagOff)], {}, 'saved d'],
  ['a flag that the member shows', [machine(), disk({ outlivesMachine: true })], {}, 'saved d'],
  ['a flag that was never on', [machine(flagOff), disk()], asked({ cascadeKinds: [] }), ''],
  ['a saved disk on another machine', [machine(flagOff), disk(moved)], {}, 'saved d'],
  ['a labelled saved disk', [disk({ labels: { ...keep.labels, ...savedLabel.labels } })], {}, 'keep-label d, saved d'],
  ['the saved label alone', [address(savedLabel)], orphan, 'saved a'],
  ['the saved label on a machine', [machine(savedLabel)], {}, 'keep-label m'],
  ["a person's saved label in the cascade", [machine(), disk(savedLabel)], {}, 'keep-label d'],
  ["Leasehold's saved label in the cascade", [machine(), disk(savedLabel)], recorded({ isSaved: true }), ''],
  ['a saved label that may lag', [disk()], recorded({ labelledAt: now - 299_999 }), 'saved d'],
  ['a saved label that was removed', [disk()], recorded({ labelledAt: now - 300_000 }), ''],
  ['a saved label that is unreadable', [disk({ labels: null })], recorded({ labelledAt: 0 }), 'saved d'],
  ['a lone member with its flag off', [disk({ outlivesMachine: true })], unrecorded, 'saved d'],
  ['a survivor', [disk()], {}, 'survived d'],
  [
    'a survivor beside another record',
    [disk()],
    { companions: [{ ...address(), cascade: false }, ...recorded().companions] },
    'survived d',
  ],
  ['the unrecorded disk of a machine that booted', [disk()], { ...unrecorded, hasBooted: true }, 'survived d'],
  ['the disk of a machine that never booted', [disk()], unrecorded, ''],
  ['doubts on a leased box', [machine({ labels: { retain: 'yes' }, reportOnly: 'odd', leavesBehind: ['x'] })], {}, ''],
  [
    'doubts on an orphan',
    [machine({ labels: { retain: 'yes' }, reportOnly: 'odd', leavesBehind: ['x'] })],
    orphan,
    'possible-keep-label m, report-only m, foreign-attachment m',
  ],
  ['two doubtful labels', [machine({ labels: { retain: 'yes', expires: '2999-01-01' } })], orphan, 'possible-keep-label m, expiry-label m'],
  ['unreadable labels', [machine({ labels: null })], { standing: 'approved' }, 'labels-unreadable m'],
  ['a restart', [machine({ power: 'running' })], { ...orphan, power: 'stopped' }, 'restarted m'],
  ['an earlier restart', [machine({ power: 'stopped' })], { ...orphan, power: 'restarted' }, 'restarted m'],
  ['an approved restart', [machine({ power: 'running' })], { standing: 'approved', power: 'stopped' }, ''],
  ['an orphan that never stopped', [machine({ power: 'running' })], orphan, ''],
]

it.each(cases)('finds the signs of %s', (_name, members, more, expected) => {
  expect(short(findSigns(factsOf(members, more)))).toBe(expected)
})

it.each([
  [{ createdAt: now, labels: { ttl: '1h', created_at: '1' } }, now + 3_600_000, 'label ttl=1h'],
  [{ labels: { ttl: '1h', created_at: String(now / 1000) } }, now + 3_600_000, 'label ttl=1h'],
  [{ labels: { ttl: '1h' } }, null, 'label ttl=1h, which is not a readable time'],
])("counts an orphan's lifetime label from its creation: %j", (more, until, detail) => {
  expect(findSigns(factsOf([machine(more)], orphan))).toMatchObject([{ code: 'expiry-label', until, detail }])
})

it('takes only KEY=VALUE for a scratch label', () => {
  const given = ['role=scratch', 'role', 'role=', '=scratch', 'a role=scratch', 'role=scratch disk', ['role=scratch'], undefined]
  expect(given.filter((scratchLabel) => scratchLabelOf({ scratchLabel }))).toEqual(['role=scratch'])
})

it('has a case for every sign', () => {
  const codes = cases.flatMap(([, members, more]) => findSigns(factsOf(members, more)).map(({ code }) => code))
  expect(new Set(codes)).toEqual(new Set(Object.keys(effects)))
})

describe('a discard', () => {
  const discardOf = (members, more = {}) => ({ signs: findSigns(factsOf(members, more)).map(signKey), until: now + 1 })
  const after = (members, discard, more = {}) => short(findSigns(factsOf(members, { discard, ...more })))

  it('overrides its signs until it expires', () => {
    const members = [machine({ ...keep, ...flagOff }), disk()]
    expect(after(members, discardOf(members))).toBe('')
    expect(after(members, { ...discardOf(members), until: now })).toBe('keep-label m, saved d')
  })

  it('covers no sign that was added or changed after it', () => {
    const discard = discardOf([machine(keep)])
    expect(after([machine(keep), disk(keep)], discard)).toBe('keep-label d')
    expect(after([machine({ labels: { DoNotDelete: 'really' } })], discard)).toBe('keep-label m')
    expect(after([machine({ takesAlong: ['x', 'y'] })], discardOf([withForeign()]))).toBe('foreign-cascade y')
    expect(after([machine({ annotations: { dont_delete: '' } })], discardOf([machine({ annotations: keep.labels })]))).toBe(
      'keep-annotation m',
    )
  })

  it('covers no other attachment', () => {
    expect(after([address({ attachedTo: ['third'] })], discardOf([address(moved)]))).toBe('attached-elsewhere a')
    const discard = discardOf([machine({ leavesBehind: ['x'] })], orphan)
    expect(['x', 'y'].map((id) => after([machine({ leavesBehind: [id] })], discard, orphan))).toEqual(['', 'foreign-attachment m'])
  })

  it('is refused for a saved disk that an earlier one left to another machine', () => {
    const { covered, firm } = planDiscard(
      factsOf([disk({ ...savedLabel, ...moved })], { discard: discardOf([disk(moved)], unrecorded) }),
      'd',
    )
    expect([short(covered), short(firm)]).toEqual(['', 'attached-elsewhere d'])
  })

  it('never overrides a hold, a protection or another user', () => {
    const members = [withClaim({ usedBy: ['pod x'] }, { protection: 'on' })]
    expect(after(members, discardOf(members, { block: 'hold' }), { block: 'hold' })).toBe('blocked, protection m, used-elsewhere c')
  })

  const both = [machine({ ...keep, ...flagOff }), disk()]
  it.each([
    ['a group', both, null, 'keep-label m, saved d', '', 'machine m,disk d'],
    ['a machine with a saved disk', both, 'm', 'keep-label m', '', 'machine m'],
    ['the saved disk of a labelled machine', both, 'd', 'saved d', '', 'machine m,disk d'],
    ['an unrelated id', both, 'z', '', '', 'machine m'],
    ['a group with a foreign disk', [withForeign(keep.labels), disk()], null, '', 'foreign-cascade x, keep-label x', 'machine m,disk d'],
    ['a machine with a foreign disk', [withForeign()], 'm', '', '', 'machine m'],
    ['a foreign disk', [withForeign()], 'x', 'foreign-cascade x', '', 'machine m,x'],
    ['a group with a labelled claim', [withClaim(keep)], null, 'keep-label c', '', 'machine m,claim c'],
    [
      'the disk of a protected machine',
      [machine({ protection: 'on' }), disk(keep)],
      'd',
      'keep-label d',
      'protection m',
      'machine m,disk d',
    ],
    ['a group with a moved address', [machine(), address(moved)], null, 'attached-elsewhere a', '', 'machine m'],
    ['a machine with a moved address', [machine(), address(moved)], 'm', 'attached-elsewhere a', '', 'machine m'],
    ['a moved address', [machine(), address(moved)], 'a', '', 'attached-elsewhere a', 'machine m,ip a'],
    ['a lone moved address', [address(moved)], null, '', 'attached-elsewhere a', 'ip a'],
    ['a shared disk in the cascade', [machine(), disk(moved)], 'm', '', 'attached-elsewhere d', 'machine m,disk d'],
    ['a saved disk that is in use', [disk({ ...savedLabel, ...moved })], null, 'saved d', 'attached-elsewhere d', 'disk d'],
  ])('that names %s', (_name, members, nativeId, ...expected) => {
    const { covered, firm, deletes } = planDiscard(factsOf(members), nativeId)
    expect([short(covered), short(firm), deletes.join()]).toEqual(expected)
  })

  it('covers the doubts of only the named member of an orphan', () => {
    const doubt = { labels: { retain: 'yes' } }
    const { covered, remaining } = planDiscard(factsOf([machine({ ...doubt, ...flagOff }), disk(doubt)], orphan), 'd')
    expect([short(covered), short(remaining)]).toEqual(['saved d, possible-keep-label d', 'possible-keep-label m'])
  })

  it('adds to an earlier one without prolonging or reviving it', () => {
    const [label, saved] = findSigns(factsOf(both))
    const first = withDiscarded(null, [signKey(label)], now)
    expect(first).toEqual({ signs: [signKey(label)], until: now + 86_400_000 })
    expect(withDiscarded(first, [signKey(saved)], now + 5)).toEqual({ ...first, signs: [label, saved].map(signKey) })
    expect(withDiscarded(first, [signKey(saved)], first.until).signs).toEqual([signKey(saved)])
    const firmAt = (until) => short(planDiscard(factsOf([withForeign()], { discard: { ...discardOf([withForeign()]), until } }), null).firm)
    expect([firmAt(now + 1), firmAt(now)]).toEqual(['', 'foreign-cascade x'])
  })
})
