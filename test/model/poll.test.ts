import { describe, expect, it } from 'vitest'
import { pollInMs } from '../../src/model/pipeline/poll.ts'

describe('a pipeline that fetched nothing', () => {
  it('polls again exactly when the next row is due, and always within a tick', () => {
    expect([-5, 0, 300, 5_000, null].map((dueInMs) => pollInMs(dueInMs, 0, 0))).toEqual([1, 1, 300, 1_000, 1_000])
    expect(pollInMs(300, 0, 1)).toBe(300)
  })

  it('backs off while the due rows are locked', () => {
    expect([1, 2, 5, 10, 5_000].map((empty) => pollInMs(-5, empty, 0))).toEqual([2, 4, 32, 1_000, 1_000])
  })

  it('uses jitter to differ from its replicas, and is never later for it', () => {
    expect([0, 0.5, 1].map((jitter) => pollInMs(null, 0, jitter))).toEqual([1_000, 900, 800])
    expect(pollInMs(-5, 10, 1)).toBe(800)
  })
})
