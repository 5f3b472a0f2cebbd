import { expect, it } from 'vitest'
import { movingLabels } from '../../src/model/direct/labels.ts'
import { isNegligible, readySinceCreation } from '../../src/model/direct/touch.ts'

const from = { createdAt: 0, lastTouchedAt: 60_000, ttlSeconds: 5400, idleSeconds: 1800, state: 'ready', keep: false }

it.each([
  [true, { lastTouchedAt: 77_999 }, {}],
  [false, { lastTouchedAt: 78_000 }, {}],
  [false, { lastTouchedAt: 0 }, {}],
  [false, { ttlSeconds: 5401 }, {}],
  [false, { idleSeconds: 1801 }, {}],
  [false, { state: 'running' }, {}],
  [false, {}, { expires_at: '61' }],
])('isNegligible is %s for the renewal %j and the labels %j', (expected, change, labels) => {
  expect(isNegligible({ ...movingLabels(from), ...labels }, from, { ...from, ...change })).toBe(expected)
})

it.each([
  [17_999, {}, 0],
  [18_000, {}, undefined],
  [1000, { idleSeconds: 599 }, undefined],
  [1000, { ttlSeconds: 599 }, undefined],
])('after %i ms, a new box with %j is ready since %s', (nowMs, change, since) => {
  expect(readySinceCreation({ ...from, ...change }, nowMs)?.lastTouchedAt).toBe(since)
})
