import { describe, expect, it } from 'vitest'
import { checkCounts } from '../../../src/model/sweep/inventory.ts'
import { tagShape, type TagsNow, type TagsThen } from '../../../src/model/sweep/tag-shape.ts'
import { plausible } from './build.ts'

const ids = (count: number, prefix = 'i'): string[] => Array.from({ length: count }, (_, n) => `${prefix}-${n}`)
const then = (readable: number, unreadable: string[] = []): TagsThen => ({ readable, unreadable: new Set(unreadable) })
const now = (readable: number, unreadable: string[] = [], bare: string[] = []): TagsNow => ({ readable, unreadable, bare })
const guard = (seen: TagsNow, before: TagsThen | null) => checkCounts({ ...plausible, ...tagShape(seen, before) }).kind

describe('tags that were readable before', () => {
  it('the sanity check fails if 950 of 1,000 resources no longer have readable tags', () => {
    expect(tagShape(now(50, ids(950)), then(1000))).toEqual({ hadTags: 1000, unreadable: 950 })
    expect(guard(now(50, ids(950)), then(1000))).toBe('tripped')
  })

  it.each<[string, TagsNow, TagsThen | null, string]>([
    ['exactly a fifth lost them', now(800, ids(200)), then(1000), 'passed'],
    ['one more', now(799, ids(201)), then(1000), 'tripped'],
    ['resources whose tags were never readable have lost none', now(100, ids(60)), then(100, ids(60)), 'passed'],
    ['other resources in the same cell still count', now(70, [...ids(60), ...ids(30, 'j')]), then(100, ids(60)), 'tripped'],
    ['the first listing of a cell has only itself to compare with', now(7, ids(3)), null, 'tripped'],
    ['a first listing passes when nearly all tags are readable', now(9, ids(1)), null, 'passed'],
    ['an empty cell that fills with unreadable resources has lost nothing', now(0, ids(4)), then(0), 'passed'],
    ['a cell that shrank is compared with what it shows', now(0, ids(3)), then(1000), 'tripped'],
    ['a cell that shrank and is readable is plausible', now(3), then(1000), 'passed'],
    ['nothing there, and nothing there before', now(0), then(0), 'passed'],
    ['950 of 1,000 no longer show any label', now(50, [], ids(950)), then(1000), 'tripped'],
    ['unreadable and absent labels count together', now(790, ids(105), ids(105, 'b')), then(1000), 'tripped'],
    ['resources that never had a label have lost none', now(100, [], ids(60)), then(100, ids(60)), 'passed'],
    ['resources without labels do not count in the first listing of a cell', now(2, [], ids(8)), null, 'passed'],
  ])('%s', (_, seen, before, expected) => {
    expect(guard(seen, before)).toBe(expected)
  })
})
