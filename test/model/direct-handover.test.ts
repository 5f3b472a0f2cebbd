import { expect, it } from 'vitest'
import { canHandOver, hasReachedMachine, needForRoom } from '../../src/model/direct/handover.ts'
import { topology as aws } from '../../src/providers/aws/resources.ts'
import { topology as azure } from '../../src/providers/azure/resources.ts'
import { topology as gcp } from '../../src/providers/gcp/resources.ts'
import { topology as hetzner } from '../../src/providers/hetzner/resources.ts'

const topologies = { aws, azure, gcp, hetzner }

/** The first kind is the machine's. A kind with `+` is deleted with the machine. */
const factsOf = (cloud, group, row = {}) => {
  const names = group.split(' ')
  const members = names.map((name) => ({ scope: 's', location: 'l', kind: name.replace('+', ''), nativeId: name, immutableId: name }))
  const baseline = { members: [{ immutableId: names[0], takesAlong: names.filter((name) => name.startsWith('+')) }] }
  const accepted = { accepted_at: 1, due_at: 2, progress: '[]', error: null, held_by: null }
  const removal = { identity: JSON.stringify(members), baseline: JSON.stringify(baseline), ...accepted, ...row }
  const { freeKinds } = topologies[cloud]
  return { removals: [removal], machineID: names[0], freeKinds, isOnDedicatedHost: false, hasLastingWatcher: true }
}

it.each([
  ['aws', 'instance spot-request +network-interface key-pair +volume', true],
  ['aws', 'instance +network-interface elastic-ip key-pair +volume', false],
  ['aws', 'instance +network-interface key-pair +volume volume', false],
  ['hetzner', 'server +primary-ip ssh-key', true],
  ['hetzner', 'server primary-ip ssh-key', false],
  ['gcp', 'instance +disk', true],
  ['gcp', 'instance disk', false],
  ['azure', 'vm nic public-ip disk', false],
  ['azure', 'vm', false],
])('on %s, a run may leave the accepted deletion of "%s" to the watcher: %s', (cloud, group, expected) => {
  expect(canHandOver(factsOf(cloud, group))).toBe(expected)
})

const usual = factsOf('gcp', 'instance +disk')

it.each([
  ['no watcher will outlive it', { ...usual, hasLastingWatcher: false }],
  ['the machine is on a dedicated host', { ...usual, isOnDedicatedHost: true }],
  ['an earlier attempt has left something', { ...usual, removals: [...usual.removals, ...usual.removals] }],
  ['the removal is not of its machine', { ...usual, machineID: 'another' }],
  ['the delete is not accepted yet', factsOf('gcp', 'instance +disk', { accepted_at: null })],
  ['the deletion has failed before', factsOf('gcp', 'instance +disk', { error: 'timeout' })],
  ['a hold blocks the removal', factsOf('gcp', 'instance +disk', { held_by: 'hold' })],
  ['the removal needs review', factsOf('gcp', 'instance +disk', { due_at: null })],
  ['the members cannot be read', factsOf('gcp', 'instance +disk', { identity: '{' })],
  ['the baseline cannot be read', factsOf('gcp', 'instance +disk', { baseline: '{' })],
])('a run waits for the verification if %s', (_, facts) => {
  expect(canHandOver(facts)).toBe(false)
})

it.each([
  ['its delete is accepted', 'instance key-pair', {}, true],
  ['it is gone, and the next member is not', 'instance key-pair', { accepted_at: null, progress: '["instance"]' }, true],
  ['no delete is accepted', 'instance key-pair', { accepted_at: null }, false],
  ['only the delete of another member is accepted', 'key-pair', {}, false],
])('whether a removal has reached the machine if %s', (_, group, row, expected) => {
  expect(hasReachedMachine(factsOf('aws', group, row).removals[0], 'instance')).toBe(expected)
})

const [failed, rejected, next] = [
  { rejection: null, called_at: 1 },
  { rejection: 'capacity', called_at: 1 },
  { rejection: null, called_at: null },
]

it.each([
  ['a first attempt', [next], 'none'],
  ['another placement', [failed, failed, rejected, next], 'none'],
  ['a repeat that has been called', [failed, failed], 'none'],
  ['a repeat', [failed, next], 'possible'],
  ['the last usual repeat, after other placements', [rejected, rejected, failed, failed, next], 'possible'],
  ['a repeat that only a quota allows', [failed, failed, failed, next], 'certain'],
])('decides the need for room before %s', (_name, attempts, need) => {
  expect(needForRoom(attempts)).toBe(need)
})
