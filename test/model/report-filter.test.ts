import { describe, expect, it } from 'vitest'
import { parseLabel, shownBy, type ReportFacts, type ReportFilter, type Shown } from '../../src/model/reports/filter.ts'

const facts = (patch: Partial<ReportFacts> = {}): ReportFacts => ({
  owner: 'ann',
  kinds: ['machine', 'disk'],
  labels: [{ team: 'web' }, {}],
  ...patch,
})

describe('a filter of a report', () => {
  it.each<[string, ReportFilter, Partial<ReportFacts>, Shown]>([
    ['no filter', {}, { owner: null, kinds: null, labels: null }, []],
    ['its owner', { owner: 'ann' }, {}, []],
    ['another owner', { owner: 'bob' }, {}, null],
    ['no owner known', { owner: 'ann' }, { owner: null }, ['owner']],
    ['one of its kinds', { kind: 'disk' }, {}, []],
    ['another kind', { kind: 'ip' }, {}, null],
    ['no kind known', { kind: 'ip' }, { kinds: null }, ['kind']],
    ['a kind that may be a companion', { kind: 'ip' }, { perhapsKinds: ['ip'] }, ['kind']],
    ['a kind that is never a companion', { kind: 'box' }, { perhapsKinds: ['ip'] }, null],
    ['a label of one of its resources', { label: 'team=web' }, {}, []],
    ['another value', { label: 'team=db' }, {}, null],
    ['a key that every object has', { label: 'constructor=x' }, {}, null],
    ['labels that are not recorded', { label: 'team=web' }, { labels: null }, ['label']],
    ['unreadable labels of one of its resources', { label: 'team=web' }, { labels: [{}, null] }, ['label']],
    ['a value that was masked because it looks like a secret', { label: 'token=abc' }, { labels: [{ token: '***' }] }, ['label']],
    ['the same under another key', { label: 'team=abc' }, { labels: [{ token: '***' }] }, null],
    ['a label that one shows although another is unreadable', { label: 'team=web' }, { labels: [null, { team: 'web' }] }, []],
    ['two filters that cannot be evaluated', { owner: 'ann', label: 'a=b' }, { owner: null, labels: null }, ['owner', 'label']],
    ['one excluding filter and one unknown', { owner: 'bob', label: 'a=b' }, { labels: null }, null],
  ])('%s: unknown rows are shown and marked, and excluded rows are hidden', (_, filter, patch, expected) => {
    expect(shownBy(filter, facts(patch))).toEqual(expected)
  })

  it.each([
    ['a=b', { key: 'a', value: 'b' }],
    ['a=b=c', { key: 'a', value: 'b=c' }],
    ['a=', { key: 'a', value: '' }],
    ['=b', null],
    ['a', null],
    ['', null],
  ])('parses or rejects the label filter %j', (text, expected) => {
    expect(parseLabel(text)).toEqual(expected)
  })
})
