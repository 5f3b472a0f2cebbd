import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { ObservedResource } from '../../../src/model/sweep/observed-resource.ts'
import { leader, type Group } from '../../../src/model/sweep/group.ts'
import { formGroups } from './groups.ts'
import { internal, machine, ref, token } from './build.ts'

const ids = (group: Group): string[] => group.members.map((member) => member.resource.nativeId)
const groups = (...resources: ObservedResource[]): string[][] => formGroups(resources, 'machine').map(ids)
const other = (id: string, patch: Parameters<typeof machine>[0] = {}): ObservedResource =>
  machine({ ...patch, resource: { nativeId: id, immutableId: `uid-${id}`, ...patch.resource } })

describe('groups', () => {
  it('contain an owner and its attached resources, with the owner first', () => {
    const [group] = formGroups([internal('disk'), internal('ip', { attachedTo: ['nic-1'] }), internal('nic'), machine()], 'machine')
    expect(group && ids(group)).toEqual(['i-1', 'disk-1', 'ip-1', 'nic-1'])
    expect(group).toMatchObject({ ref, token, outside: [], shared: false, inconsistent: false })
    expect(group && leader(group).resource.nativeId).toBe('i-1')
  })

  it('attachments count in both directions: a machine may name its disk', () => {
    expect(groups(machine({ attachedTo: ['disk-1'] }), internal('disk', { attachedTo: [] }))).toEqual([['i-1', 'disk-1']])
  })

  it('two attempts of one ref are two groups', () => {
    const second = { fixedAttemptToken: 'token-2', tags: { attempt: 'token-2' } }
    expect(groups(machine(), other('i-2', second))).toEqual([['i-1'], ['i-2']])
  })

  it('a clone with copied tags is its own group, without any member of the original', () => {
    expect(groups(machine(), internal('disk'), other('i-9', { fixedAttemptToken: null }))).toEqual(
      expect.arrayContaining([['i-1', 'disk-1'], ['i-9']]),
    )
  })

  it('one attempt’s resources in two locations are two groups', () => {
    expect(groups(machine(), other('i-2', { resource: { location: 'sim-b' } }))).toHaveLength(2)
  })

  it('another installation’s tags on the same ref are another group', () => {
    expect(groups(machine(), other('i-2', { tags: { installation: 'inst0002' } }))).toHaveLength(2)
  })

  it('a machine that lost its installation tag stays grouped with its disk', () => {
    expect(groups(machine({ tags: { installation: null } }), internal('disk'))).toEqual([['i-1', 'disk-1']])
  })

  it('resources that lost their owner are still a group', () => {
    const [group, ...rest] = formGroups([internal('disk', { attachedTo: [] })], 'machine')
    expect(rest).toEqual([])
    expect(group).toMatchObject({ owner: null, ref })
  })

  it('an unattached internal resource joins the owner with the same immutable token, never by a tag alone', () => {
    expect(groups(machine(), internal('disk', { attachedTo: [], fixedAttemptToken: token }))).toEqual([['i-1', 'disk-1']])
    expect(groups(machine(), internal('disk', { attachedTo: [] }))).toHaveLength(2)
  })

  it('a resource that two owners share belongs to neither', () => {
    const found = formGroups([machine(), other('i-2'), internal('disk', { attachedTo: ['i-1', 'i-2'] })], 'machine')
    expect(found.map(ids)).toEqual(expect.arrayContaining([['i-1'], ['i-2'], ['disk-1']]))
    expect(found.find((group) => group.owner === null)?.shared).toBe(true)
  })

  it('detect an outside attachment, even if a disk has its machine’s name', () => {
    expect(formGroups([internal('disk', { attachedTo: ['i-foreign'] })], 'machine')[0]?.outside).toEqual(['i-foreign'])
    const named = { resource: { nativeId: 'vm1' }, attachedTo: ['vm1'] }
    expect(formGroups([internal('disk', named)], 'machine')[0]?.outside).toEqual(['vm1'])
    expect(formGroups([machine({ resource: { nativeId: 'vm1' } }), internal('disk', named)], 'machine')[0]?.outside).toEqual([])
  })

  it('a resource that is gone belongs to no group', () => {
    expect(groups(machine({ existence: 'gone' }))).toEqual([])
    expect(groups(machine({ existence: 'gone' }), internal('disk'))).toEqual([['disk-1']])
  })

  it('a repeated page counts once, and a resource listed with different details makes its group inconsistent', () => {
    expect(groups(machine(), machine())).toEqual([['i-1']])
    expect(formGroups([machine(), machine()], 'machine')[0]?.inconsistent).toBe(false)
    expect(formGroups([machine(), machine({ labels: { keep: 'true' } })], 'machine')[0]?.inconsistent).toBe(true)
    expect(formGroups([machine(), machine({ existence: 'going' })], 'machine')[0]?.inconsistent).toBe(true)
    expect(formGroups([machine({ existence: 'gone', name: 'a' }), machine({ name: 'z' })], 'machine')[0]?.inconsistent).toBe(true)
  })

  it('a resource without a readable ref is grouped with no other', () => {
    expect(groups(machine({ tags: { ref: null } }), other('i-2', { tags: { ref: null } }))).toHaveLength(2)
  })

  it('never depend on the order of the listing', () => {
    const all = [
      machine(),
      internal('disk'),
      internal('nic'),
      internal('ip', { attachedTo: ['nic-1'] }),
      other('i-2', { fixedAttemptToken: 'token-2' }),
      other('i-9', { fixedAttemptToken: null }),
      machine({ labels: null }),
      internal('disk', { resource: { nativeId: 'd-2', immutableId: 'd-2' }, attachedTo: ['i-1', 'i-9'] }),
    ]
    const expected = formGroups(all, 'machine')
    fc.assert(
      fc.property(fc.shuffledSubarray(all, { minLength: all.length }), (shuffled) => {
        expect(formGroups(shuffled, 'machine')).toEqual(expected)
      }),
      { numRuns: 100 },
    )
  })
})
