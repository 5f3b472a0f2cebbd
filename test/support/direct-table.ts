/** Every row of the decision table at its boundaries, written independently of the table's data. Every rendering must agree with it. */
import type { DirectReason } from '../../src/model/direct/table.ts'

export interface TableCase {
  name: string
  labels: Record<string, string>
  action: 'skip' | 'delete'
  reason: DirectReason
}

const hours12 = 43_200

export const tableCasesAt = (nowSeconds: number): TableCase[] => {
  const ago = (seconds: number): string => String(nowSeconds - seconds)
  const long = ago(10 * hours12)
  const cases: TableCase[] = []
  const add = (labels: Record<string, string>, action: TableCase['action'], reason: DirectReason): void =>
    void cases.push({ name: JSON.stringify(labels), labels, action, reason })

  add({}, 'skip', 'labels_missing')
  for (const state of ['running', 'provisioning', 'RUNNING', 'Provisioning']) {
    for (const seconds of [-1, 0, 1, hours12 - 60, hours12 - 1, hours12]) add({ state, expires_at: ago(seconds) }, 'skip', 'in_use')
    add({ state, expires_at: ago(hours12 + 1) }, 'delete', 'stale')
    add({ state }, 'skip', 'expiry_missing')
  }
  for (const state of ['leased', 'ready', 'active', 'READY', 'paused', 'unreleased', ' failed', '*', '', null]) {
    const some = state === null ? { leasehold: 'true' } : { state }
    for (const seconds of [-1, 0]) add({ ...some, expires_at: ago(seconds) }, 'skip', 'not_expired')
    add({ ...some, expires_at: ago(1) }, 'delete', 'expired')
    add(some, 'skip', 'expiry_missing')
  }
  for (const state of ['failed', 'released', 'expired', 'Released']) {
    for (const expiry of [ago(-hours12), ago(0), 'garbage']) add({ state, expires_at: expiry }, 'delete', 'lease_ended')
    add({ state }, 'delete', 'lease_ended')
  }
  const garbage = [
    'garbage',
    '',
    '0',
    '089',
    '-1',
    '+1',
    '1.5',
    '1e3',
    '0x10',
    '1+1',
    '$(exit 1)',
    '１２',
    '1000000000000',
    '2020-01-01T00:00:00Z',
  ]
  for (const expiry of [...garbage, `0${long}`, ` ${long}`, `${long} `, `${long}\n`])
    for (const state of ['running', 'ready']) add({ state, expires_at: expiry }, 'skip', 'expiry_missing')
  add({ state: 'ready', ttl: long, created_at: long, ttl_secs: '1' }, 'skip', 'expiry_missing')
  add({ state: 'ready', expires_at: '1' }, 'delete', 'expired')
  add({ state: 'ready', expires_at: '999999999999' }, 'skip', 'not_expired')
  for (const keep of ['true', 'TRUE', ' True ', '1', 'yes', 'garbage', 'nope', '00', 'n o', '*', '\u00A0no'])
    for (const state of ['running', 'ready', 'released']) add({ state, keep, expires_at: long }, 'skip', 'keep')
  for (const keep of ['', '  ', 'false', 'FALSE', '\t False \r', '0', 'no', 'N', 'oFF'])
    add({ state: 'ready', keep, expires_at: long }, 'delete', 'expired')
  return cases
}

export const tableNowSeconds = 1_800_000_000
export const tableCases: readonly TableCase[] = tableCasesAt(tableNowSeconds)
