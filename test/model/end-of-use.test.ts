import { expect, it } from 'vitest'
import { decideEnd } from '../../src/model/lease/end-of-use.ts'

const plain = { isOwn: true, box: 'usable', command: 'succeeded', results: 'saved', keep: 'never', isCi: false }
const stoppedInCi = { box: 'stopped', command: 'unknown', isCi: true }

it.each([
  [{}, 'release'],
  [{ command: 'none' }, 'release'],
  [{ command: 'failed' }, 'release'],
  [{ command: 'interrupted' }, 'release'],
  [{ command: 'unknown' }, 'running'],
  [{ command: 'unknown', isCi: true }, 'running'],
  [{ results: 'unsaved' }, 'unsaved'],
  [{ results: 'unsaved', command: 'interrupted', isCi: true }, 'unsaved'],
  [{ results: 'unsaved', isOwn: false, keep: 'always' }, 'unsaved'],
  [{ isOwn: false, keep: 'always' }, 'shared'],
  [{ keep: 'always', command: 'none' }, 'kept'],
  [{ keep: 'on-failure', command: 'failed' }, 'kept-on-failure'],
  [{ keep: 'on-failure' }, 'release'],
  [{ keep: 'on-failure', command: 'none' }, 'release'],
  [{ keep: 'on-failure', command: 'interrupted' }, 'release'],
  [{ box: 'retained' }, 'retained'],
  [{ box: 'lost', keep: 'always', results: 'unsaved' }, 'release'],
  [{ box: 'lost', isOwn: false }, 'lost'],
  [{ box: 'stopped' }, 'stopped'],
  [stoppedInCi, 'release'],
  [{ ...stoppedInCi, isOwn: false }, 'stopped'],
  [{ ...stoppedInCi, results: 'unsaved' }, 'stopped'],
  [{ ...stoppedInCi, keep: 'on-failure' }, 'stopped'],
])('the end of a use with %j gives %s', (facts, expected) => {
  const end = expected === 'release' ? { action: 'release' } : { action: 'leave', reason: expected }
  expect(decideEnd({ ...plain, ...facts })).toEqual(end)
})
