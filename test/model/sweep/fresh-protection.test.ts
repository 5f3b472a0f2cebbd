import { describe, expect, it } from 'vitest'
import { changedSince, snapshotOf } from '../../../src/model/removal/fresh-protection.ts'

describe('the fresh read compared with what the sweep found', () => {
  const resource = { location: 'a', kind: 'disk', nativeId: 'd-1' }
  const then = snapshotOf({ resource, name: 'data', labels: { team: 'x', token: 'canary-secret' }, attachedTo: ['m-1'] })

  it.each([
    ['other labels', { labels: { team: 'y', token: 'canary-secret' } }, 'labels'],
    ['one label less', { labels: { team: 'x' } }, 'labels'],
    ['labels that are no longer readable', { labels: null }, 'labels'],
    ['another name', { name: 'bobs' }, 'name'],
    ['a different attachment', { attachedTo: ['m-1', 'm-9'] }, 'm-9'],
  ])('%s drops it', (_, found, why) => {
    expect(changedSince(then, found)).toContain(why)
  })

  it.each([
    ['the same in another order', { name: 'data', labels: { token: 'canary-secret', team: 'x' }, attachedTo: ['m-1'] }],
    ['its machine gone', { attachedTo: [] }],
    ['a read that shows none of it', {}],
  ])('%s does not', (_, found) => {
    expect(changedSince(then, found)).toBeNull()
  })

  it.each([
    ['stopped', 'running', 'exists', 'its state has changed from stopped to running'],
    ['stopped', 'stopped', 'exists', null],
    ['stopped', 'shutting-down', 'going', null],
    [undefined, 'running', 'exists', null],
  ] as const)('compares the recorded state %s with %s (%s)', (state, providerState, existence, why) => {
    expect(changedSince({ ...then, state }, { providerState, existence })).toBe(why)
  })

  it('is stored without the text of user labels', () => {
    expect(JSON.stringify(then)).not.toMatch(/canary|data|team/)
  })
})
