import { expect, it } from 'vitest'
import { judgeCommand } from '../../src/model/lease/command-end.ts'

const judge = (evidence, status, caller, box) => judgeCommand({ state: 'ended', evidence, status, caller }, box)

it.each([
  ['exit', 0, 'waited'],
  ['exit', 125, 'waited'],
  ['exit', 143, 'signalled'],
  ['exit', 137, 'terminated'],
  ['no-program', 127, 'waited'],
])('accepts %s with status %i (%s) without a check, even if the lease has ended since', (...facts) => {
  expect([judge(...facts, null), judge(...facts, 'lease-ended')]).toEqual(['own-status', 'own-status'])
})

it.each([
  ['exit', 137, 'waited', 'own-status', 'own-status'],
  ['signalled', 0, 'waited', 'own-status', 'connection_lost'],
  ['box-ending', 0, 'signalled', 'box_dead', 'box_dead'],
  ['start-failed', 125, 'waited', 'start_failed', 'start_failed'],
  ['unreachable', 125, 'waited', 'box_unreachable', 'box_unreachable'],
  ['lost', 0, 'waited', 'connection_lost', 'connection_lost'],
  ['lost', 125, 'terminated', 'kill_failed', 'kill_failed'],
])('checks the box after %s with status %i (%s)', (evidence, status, caller, ifAlive, ifUnknown) => {
  const verdicts = [null, 'alive', 'unknown', 'dead', 'lease-ended'].map((box) => judge(evidence, status, caller, box))
  expect(verdicts).toEqual(['check-box', ifAlive, ifUnknown, 'box_dead', 'lease_ended'])
})
