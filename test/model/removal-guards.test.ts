/** The small decisions on which a deletion, a verified absence or a postponed backstop depends. */
import { describe, expect, it } from 'vitest'
import { afterRefusal, finishAfterGone } from '../../src/model/removal/after-call.ts'
import { leavesMachine, remainingMachine } from '../../src/model/removal/backstop.ts'
import { nextStep } from '../../src/model/removal/decide.ts'
import { cascadesNow, memberChange } from '../../src/model/removal/group.ts'
import { identityKey } from '../../src/model/removal/identity.ts'
import { signOn } from '../../src/model/removal/kept.ts'
import { classifyRead, confirmAbsence } from '../../src/model/removal/member-state.ts'
import { removalPolicy } from '../../src/model/removal/missing-member.ts'
import { fingerprintOf, membersIn, progressIn, refusalOf, remainingTexts } from '../../src/model/removal/record.ts'
import { finishIfAbsent } from '../../src/model/removal/steps.ts'
import { isLapsed, withoutUnreached, withSeen, withUnreached } from '../../src/model/removal/stopped.ts'
import { requiredKinds, shapeOf } from '../../src/model/removal/topology.ts'
import { now, resourceOf } from './keeping/build.ts'
import { factsAfter } from './removal-scene.ts'

const [m, d, x] = [resourceOf('machine', 'm'), resourceOf('disk', 'd'), resourceOf('disk', 'x')]
const absent = { kind: 'absent', proof: 'not found', contradictions: [] }
const json = JSON.stringify
const factsWith = (changes, removal) => {
  const facts = factsAfter(changes)
  return { ...facts, removal: { ...facts.removal, ...removal } }
}

describe('the backstop', () => {
  it.each([
    ['blocked', {}, true],
    ['blocked', { kind: 'unleased' }, true],
    ['blocked', { progress: ['d'], tries: 13 }, true],
    ['blocked', { progress: ['d'], tries: 12 }, false],
    ['denied', {}, false],
  ])('after a call that was %s, with %j, may be postponed: %s', (kind, removal, expected) => {
    expect(leavesMachine(afterRefusal(factsWith('alone', removal), m, { kind }))).toBe(expected)
  })

  it('counts a refusal until a later call is accepted', () => {
    const row = { refusal: 'blocked', held_by: null, failed_at: now }
    expect(['removing', 'verifying', 'gone'].map((state) => refusalOf({ ...row, state }))).toEqual(['blocked', null, null])
  })

  const other = resourceOf('machine', 'other')
  it.each([
    ['disk absent', {}, m],
    ['lost response', { planned: [d, m] }, m],
    ['orphan', { planned: [d, other] }, other],
    ['orphan', { planned: [{ ...m, facts: undefined }] }, m],
    ['machine absent', {}, null],
  ])('after "%s" watches the machine that remains (%#)', (changes, removal, machine) => {
    expect(remainingMachine(factsWith(changes, removal))).toEqual(machine)
  })
})

describe('a delete call', () => {
  it('waits as long as the provider asks', () => {
    expect(afterRefusal(factsAfter('alone'), m, { kind: 'notBefore', afterSeconds: 60 })).toMatchObject({ until: now + 60_000 })
  })

  it.each([
    ['call accepted', 300_000],
    ['call accepted, machine going', 3_600_000],
  ])('after "%s" is not repeated for %d ms', (changes, ms) => {
    const facts = factsAfter(`alone, ${changes}`)
    expect([ms, ms + 1].map((later) => nextStep({ ...facts, now: now + later }).reason)).toEqual(['verifying', 'failed'])
  })

  it('obeys a mode that changed during the pass', () => {
    expect(['delete', 'report'].map((mode) => nextStep({ ...factsAfter('alone, orphan'), mode }).kind)).toEqual(['delete', 'wait'])
  })
})

describe('an absence', () => {
  it('needs a read, even after the provider answered "gone"', () => {
    const step = { member: m, read: { contradictions: [d, x] } }
    expect(finishAfterGone(step, absent)).toEqual({ kind: 'finish', proofs: [{ identity: m, proof: 'not found' }], contradictions: [d, x] })
    expect(finishAfterGone(step, { kind: 'present', contradictions: [] })).toBeNull()
    expect(finishIfAbsent([])).toBeNull()
  })

  const kindOf = (removal, member, called = []) =>
    confirmAbsence(removal, member, absent, { windowEnd: now + 1, accountError: null, answered: new Set(called.map(identityKey)) }).kind

  it.each([
    ['vanished', 'absent'],
    ['vanished, no cascade', 'invisible'],
    ['vanished, unrecorded disk', 'invisible'],
  ])('of a new disk after "%s" counts as %s', (changes, kind) => expect(kindOf(factsAfter(changes).removal, d)).toBe(kind))

  it('of a new disk counts only in the cascade of an accepted call', () => {
    const members = [
      { immutableId: 'm', takesAlong: ['x'] },
      { immutableId: 'd', takesAlong: ['y'] },
    ]
    const { removal } = factsWith('bound', { baseline: { members } })
    expect([m, d].map((called) => kindOf(removal, x, [called]))).toEqual(['absent', 'invisible'])
  })

  it('is explained by the cascade that a machine showed before its deletion began', () => {
    const members = [
      { ...m, takesAlong: ['d'] },
      { ...x, takesAlong: null },
    ]
    const cascade = (going) => {
      const reads = new Map([['m', { kind: 'present', takesAlong: ['x'], going }]])
      return cascadesNow({ members, reads, progress: [], answered: new Set() }).get('m')
    }
    expect([undefined, true].map(cascade)).toEqual([['x'], undefined])
  })

  it.each([
    [{}, ['machine m in a']],
    [{ planned: json([d]) }, ['disk d in a']],
    [{ identity: json([m, d]), progress: '["m"]' }, ['disk d in a']],
    [{ stopped: json({ seen: { there: [x], unknown: 'timeout' } }) }, ['disk x in a', 'and possibly more (timeout)']],
    [{ state: 'gone' }, []],
  ])('is never reported for a member that may remain (%#)', (row, texts) => {
    expect(remainingTexts({ state: 'gave-up', identity: null, planned: null, progress: '[]', stopped: null, ...row }, m)).toEqual(texts)
  })
})

describe('a member', () => {
  it.each(['nativeId', 'kind', 'location'])('is not compared with the snapshot of another %s', (field) => {
    const { removal, reads } = factsAfter('alone, orphan, machine attached')
    const { members } = removal.evidence.found
    members.unshift({ ...members[0], [field]: 'other', attachedTo: ['other'] })
    expect(classifyRead(removal, m, reads.members[0].state).changed).toContain('attached')
  })

  it('is saved only by its own sign', () => {
    const sign = { code: 'saved', member: d }
    expect([d, x, resourceOf('ip', 'd')].map((member) => signOn([sign], member))).toEqual([sign, undefined, undefined])
  })

  it('without tags may gain only the labels of a tagged member', () => {
    const members = [d, x, m].map((one) => ({ ...one, labelsHash: one.nativeId, untagged: one !== m }))
    expect(['m', 'x'].map((labelsHash) => memberChange(members[0], { labelsHash }, { members }) === null)).toEqual([true, false])
  })

  it('is unreadable if its record has a wrong type', () => {
    expect([m, { ...m, immutableId: 1 }].map((one) => membersIn(json([one])))).toEqual([[m], null])
    expect(['["m"]', '[1]'].map(progressIn)).toEqual([['m'], null])
  })
})

describe('an acknowledgement', () => {
  it.each([[[d]], [[]]])('is still awaited after other facts were recorded (%#)', (missing) => {
    const stopped = { code: 'incomplete', missing }
    expect(withoutUnreached(withUnreached(stopped, 'cloud:2'))).toEqual(stopped)
    expect(withSeen(stopped, {})).toMatchObject(stopped)
    expect([stopped, withSeen(null, {})].map((one) => removalPolicy({}, 2, one))).toEqual(['stop', 'continue'])
  })

  it.each([
    [{}, true],
    [{ immutableId: null }, true],
    [{ immutableId: null, kind: 'ip' }, false],
    [{ immutableId: 'x' }, false],
    [{ kind: 'ip' }, false],
    [{ location: 'b' }, false],
  ])('with %j lapses when the disk shows: %s', (more, lapses) => expect(isLapsed({ ...d, ...more }, [m, d])).toBe(lapses))

  it('has another fingerprint for other missing members', () => {
    const unbound = ['disk', 'ip'].map((kind) => ({ kind, immutableId: null }))
    const prints = [d, x, { ...d, location: 'b' }, ...unbound].map((one) =>
      fingerprintOf({ progress: '[]', stopped: json({ missing: [one] }) }),
    )
    expect(new Set(prints).size).toBe(5)
  })
})

describe('a group', () => {
  const topology = { order: ['machine', 'ip', 'disk'], companions: ['ip', 'disk'] }
  const ip = resourceOf('ip', 'a')

  it.each([
    ['ended', [], []],
    ['ended', [ip], ['ip']],
    ['found', [], ['disk']],
  ])('that is created in steps and %s needs its recorded kinds (%#)', (entrance, recorded, kinds) => {
    expect(requiredKinds({ ...topology, inSteps: { optional: ['ip'] } }, { entrance, recorded })).toEqual(kinds)
  })

  it.each([
    ['an orphan that is attached elsewhere', [{ ...m, attachedTo: ['other'] }, ip, d], {}, 'refused'],
    ['a leased machine that is attached elsewhere', [{ ...m, attachedTo: ['other'] }, ip, d], { entrance: 'ended' }, 'exact'],
    ['an unrecorded second disk', [ip, d, x], { recorded: [ip, d] }, 'refused'],
    ['a recorded second disk', [ip, d, x], { recorded: [d, x] }, 'exact'],
    ['another kind gone than it lacks', [d], { gone: [m] }, 'incomplete'],
    ['only a survivor', [d], { survivors: ['d'] }, 'exact'],
    ['more than a survivor', [m, d], { survivors: ['d'] }, 'incomplete'],
    ['no members', [], {}, 'incomplete'],
  ])('with %s', (_name, members, question, kind) => {
    const shaped = members.map((one) => ({ attachedTo: [], reportOnly: null, ...one }))
    expect(shapeOf(topology, shaped, { entrance: 'found', gone: [], ...question }).kind).toBe(kind)
  })
})
