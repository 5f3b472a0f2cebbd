import { expect, it } from 'vitest'
import { pruneSweepText } from '../../src/cli/swarm/sweep-text.ts'
import { emptySetText } from '../../src/swarm/model/sweep/gate.ts'

it('shows a failed listing while a plan waits for approval', () => {
  const failure = 'the configs could not be listed'
  const sweep = { swarm: '', clusterId: 'A', mode: 'report', sweptAt: new Date(0).toISOString(), items: [], pruned: [], residual: [] }
  const plan = { why: emptySetText, command: 'leasehold swarm apply --approve pl_1' }
  expect(pruneSweepText({ ...sweep, why: `${emptySetText}; ${failure}`, plan }, 0)).toContain(failure)
})
