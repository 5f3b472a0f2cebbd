import { expect, it } from 'vitest'
import { chooseEarlierBox, earlierDataText, recordedDataEnd } from '../../src/model/lease/earlier-data.ts'
import { treeName } from '../../src/model/lease/tree-name.ts'

const box = (id, { place = 'here', branch = 'main', ...more } = {}) => ({
  id,
  slug: id,
  state: 'active',
  reuse: treeName(place, { branch, image: id }),
  services: ['db'],
  cloudID: id,
  lastTouchedAt: '2027-01-02',
  expiresAt: '2027-01-03',
  cleanup: { state: 'none' },
  isGone: false,
  ...more,
})
const created = box('new')

it('names no box that cannot have had the data', () => {
  const others = [box('lint', { services: undefined }), box('failed', { cloudID: null }), box('foreign', { place: 'there' })]
  expect(chooseEarlierBox(created, [created, ...others])).toBeUndefined()
})

it("prefers the branch's own box, then one that exists, then the one used last", () => {
  const boxes = [box('other', { branch: 'topic' }), box('gone', { isGone: true }), box('old', { lastTouchedAt: '2027-01-01' }), box('last')]
  expect(boxes.map((_, at) => chooseEarlierBox(created, boxes.slice(0, at + 1)).id)).toEqual(['other', 'gone', 'old', 'last'])
})

it.each([
  [{}, 'until 2027-01-03T00:00:00.000Z. Undo'],
  [{ state: 'released', releaseDeletesServer: false }, 'until you delete that box. To copy'],
  [{ cleanup: { state: 'held' } }, 'until its hold or freeze ends. Undo'],
  [{ isGone: true }, 'was deleted'],
])('says of a box with %j: %s', (facts, text) => {
  const earlier = box('old', facts)
  expect(earlierDataText(created, earlier, recordedDataEnd(earlier))).toContain(text)
})
