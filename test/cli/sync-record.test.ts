/** The file of a sync record, to which small changes of a large record are appended. */
import { appendFileSync, mkdtempSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { parseRecord, readRecord, writeRecord } from '../../src/box/tree/record.ts'

let file = ''
beforeEach(() => {
  file = join(mkdtempSync(join(tmpdir(), 'leasehold-record-')), 'synced.json')
})
afterEach(() => rmSync(join(file, '..'), { recursive: true }))

const row = (hash: string) => ({ version: '1', hash, signature: 'x'.repeat(1000), modifiedMs: 1, installed: undefined, changedAt: '1' })
const store = (files: number) => {
  writeRecord(file, { ...parseRecord([]), sent: new Map(Array.from({ length: files }, (_, n) => [`file\n${n}`, row('first')])) })
  return readRecord(file)
}
const lines = (): number => readFileSync(file, 'utf8').split('\n').length
const edit = (record, hash: string): void => {
  record.sent.get('file\n1').hash = hash
  writeRecord(file, record)
}

it('appends an edit to a large record, until a tenth has been added, and keeps a small record plain JSON', () => {
  edit(store(10), 'second')
  expect(lines()).toBe(1)
  store(300)
  const counts = Array.from({ length: 30 }, (_, n) => {
    edit(readRecord(file), `edit ${n}`)
    return lines()
  })
  expect(counts.slice(0, 3)).toEqual([2, 3, 4])
  expect(counts).toContain(1)
})

it('reads back every change of rows and fields', () => {
  const field = fc.constantFrom('version', 'hash', 'signature', 'modifiedMs', 'installed', 'changedAt', 'delete', 'add', 'head')
  const step = fc.record({
    changes: fc.array(fc.tuple(fc.constantFrom(0, 1, 298, 299, 300), field), { maxLength: 3 }),
    rereads: fc.boolean(),
  })
  const check = fc.property(fc.array(step, { minLength: 4, maxLength: 8 }), (steps) => {
    let record = store(300)
    for (const [at, { changes, rereads }] of steps.entries()) {
      for (const [n, name] of changes) {
        const path = `file\n${n}`
        if (name === 'delete') record.sent.delete(path)
        else if (name === 'add') record.sent.set(path, row(`added ${at}`))
        else if (name === 'head') record.head = record.head ? undefined : { branch: 'main', commit: 'a', branches: [] }
        else Object.assign(record.sent.get(path) ?? {}, { [name]: `step ${at}` })
      }
      writeRecord(file, record)
      const stored = readRecord(file)
      expect([stored.head, JSON.stringify([...stored.sent])]).toEqual([record.head, JSON.stringify([...record.sent])])
      if (rereads) record = stored
    }
  })
  fc.assert(check, { numRuns: 15 })
})

it('stores the whole record if another writer has changed the file', () => {
  const record = store(300)
  const other = readRecord(file)
  other.sent.delete('file\n2')
  writeRecord(file, other)
  edit(record, 'second')
  expect(readRecord(file)).toEqual(record)
})

it('ignores an interrupted append, but not damage before a later one', () => {
  const record = store(300)
  edit(record, 'second')
  edit(record, 'third')
  truncateSync(file, statSync(file).size - 1)
  const survivor = readRecord(file)
  expect(survivor.sent.get('file\n1').hash).toBe('second')
  edit(survivor, 'fourth')
  expect(readRecord(file)).toEqual(survivor)
  appendFileSync(file, '\n{"rows":[\n{"rows":[]}')
  expect(() => readRecord(file)).toThrow(SyntaxError)
})
