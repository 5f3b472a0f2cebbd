import { expect, it } from 'vitest'
import { openBoxText } from '../../src/model/leaving.ts'

it.each([
  [true, 'retains its box: to delete it with its files, run'],
  [false, 'is live: run'],
])('names the step for a lease that keeps a backend in its account (retained: %s)', (isRetained, text) => {
  const box = { id: 'in_1', project: 'default', lease: { id: 'lh_1', isRetained }, removalId: null, fleet: null, isHost: false }
  expect(openBoxText(box, 'reached')).toBe(`lease lh_1 ${text} "leasehold stop lh_1"`)
})
