import { describe, expect, it } from 'vitest'
import { isSettled, classifyGroup } from '../../../src/model/sweep/verdict.ts'
import type { VerdictReason } from '../../../src/model/sweep/verdict-reasons.ts'
import { formGroups } from './groups.ts'
import {
  attempt,
  clock,
  denied,
  ended,
  evidence,
  hour,
  instance,
  internal,
  inventory,
  ledger,
  location,
  machine,
  margin,
  ownerGone,
  partial,
  policy,
  T,
  token,
  unbound,
  verdictOn,
  type Situation,
} from './build.ts'

const reason = (situation: Situation): VerdictReason => verdictOn(situation).reason
/** A duplicate of the machine, with its own identity. */
const double = (patch: Parameters<typeof machine>[0] = {}) =>
  machine({ ...patch, resource: { nativeId: 'i-2', immutableId: 'uid-2', ...patch.resource } })
const second = { fixedAttemptToken: 'token-2', tags: { attempt: 'token-2' } }
const failedAttempt = unbound({ id: 'at_2', number: 2, token: 'token-2' })

describe('margins', () => {
  const edges = [
    [T - margin - 1, false],
    [T - margin, true],
    [T, true],
    [T + 500, true],
  ] as const

  it.each(edges)('the owner ended at %d: settling %s', (at, settling) => {
    const verdict = verdictOn({ known: evidence({ instance: ended({ changedAt: at, terminatedAt: at }) }) })
    expect(verdict.reason).toBe(settling ? 'settling.changed' : 'orphan.owner-ended')
    if (settling) expect(verdict.until).toBe(at + margin + 1)
    expect(isSettled(verdict)).toBe(!settling)
  })

  it.each(edges)('the owner’s row was deleted at %d: settling %s', (at, settling) => {
    expect(reason({ known: ownerGone({ ledger: ledger({ ownerClosedAt: at }) }) })).toBe(
      settling ? 'settling.changed' : 'orphan.owner-gone',
    )
  })

  it.each(edges)('the removal exhausted its retries at %d: settling %s', (at, settling) => {
    const known = evidence({ instance: instance({ state: 'terminating', gaveUpAt: at }) })
    expect(reason({ known })).toBe(settling ? 'settling.changed' : 'orphan.gave-up')
  })

  it.each(edges)('the owner was bound to another resource at %d: settling %s', (at, settling) => {
    const known = evidence({ instance: instance({ changedAt: at }), attempts: [attempt(), failedAttempt] })
    expect(reason({ known, listed: [double(second)] })).toBe(settling ? 'settling.changed' : 'orphan.not-the-bound-one')
  })

  it.each(edges)('the resource itself was created at %d: settling %s', (at, settling) => {
    expect(reason({ known: ownerGone(), listed: [machine({ createdAt: at })] })).toBe(settling ? 'settling.changed' : 'orphan.owner-gone')
  })

  it.each(edges)('its row was deleted by hand, and its ref issued at %d: settling %s', (at, settling) => {
    expect(reason({ known: ownerGone({ ledger: ledger({ issuedAt: at }) }) })).toBe(settling ? 'settling.changed' : 'orphan.owner-gone')
    if (settling)
      expect(reason({ known: ownerGone({ ledger: ledger({ issuedAt: at, ownerClosedAt: T - hour }) }) })).toBe('orphan.owner-gone')
  })

  it.each([
    ['trial', 'orphan.owner-ended'],
    ['removed', 'settling.changed'],
  ])("only an attempt of a backend that has left the account waits for the provider's longer margin: %s", (backend, expected) => {
    const at = T - margin - 1
    const known = evidence({ instance: ended({ changedAt: at, terminatedAt: at }), attempts: [attempt({ backend })] })
    expect(reason({ known, policy: { ...policy, backends: ['trial'], defaults: { marginMs: 2 * margin, attemptMs: 0 } } })).toBe(expected)
  })

  it('a contradiction waits for the margin too, to avoid a false report', () => {
    expect(reason({ listed: [double({ fixedAttemptToken: null, createdAt: T - 1000 })] })).toBe('settling.changed')
  })
})

describe('an incomplete or inconsistent listing', () => {
  const alone = internal('disk', { attachedTo: [], fixedAttemptToken: token })

  it.each([
    [{}, 'orphan.owner-gone'],
    [{ [`${location}/machine`]: partial }, 'unseen.owner-kind'],
    [{ [`${location}/machine`]: denied }, 'unseen.owner-kind'],
    [{ 'sim-b/machine': partial }, 'orphan.owner-gone'],
    [{ [`${location}/disk`]: partial }, 'orphan.owner-gone'],
  ] as const)('a disk without its machine under %j is %s, since a failed page may hide a live machine (I5)', (cells, expected) => {
    const known = ownerGone({ attempts: [unbound()] })
    expect(reason({ listed: [alone], known, cells })).toBe(expected)
    expect(isSettled(verdictOn({ listed: [alone], known, cells }))).toBe(expected === 'orphan.owner-gone')
  })

  it('an implausible inventory does not prove that the machine is absent', () => {
    const sealed = inventory({}, { expectation: { expected: 10, seen: 1 } })
    const [group] = formGroups([alone], 'machine')
    expect(group && classifyGroup(group, ownerGone({ attempts: [unbound()] }), sealed, clock, policy).reason).toBe('unseen.owner-kind')
  })

  it('a group with its owner is classified whatever its kind’s coverage', () => {
    expect(reason({ known: ownerGone(), cells: { [`${location}/machine`]: partial } })).toBe('orphan.owner-gone')
  })

  it('a resource listed twice with different details is checked again', () => {
    expect(reason({ known: ownerGone(), listed: [machine(), machine({ labels: { keep: 'true' } })] })).toBe('unseen.inconsistent')
  })
})
