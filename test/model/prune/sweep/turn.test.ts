import { expect, it } from 'vitest'
import { turnOf, type TurnInput } from '../../../../src/model/prune/sweep/turn.ts'

it('the volumes of a moved application need approval, because its data did not move with it', () => {
  const moved: TurnInput = { rule: 'moved', application: null, emptySet: false, appSetChanged: false, volumeNames: ['db_data'] }
  expect(turnOf(moved).needsPerson).toContain('db_data')
  expect(turnOf({ ...moved, volumeNames: [] }).needsPerson).toBeNull()
  expect(turnOf({ ...moved, rule: 'departed' }).needsPerson).toBeNull()
})
