import { describe, expect, it } from 'vitest'
import { atOnce, parseBounded } from '../../src/lib/yaml/limits.ts'
import { loadYaml, parseYaml } from '../../src/lib/yaml/parse.ts'
import { mentions } from '../support/mentions.ts'
import { faultsOf, parsed } from '../support/releases.ts'

describe('YAML of applications', () => {
  it('is read as Docker reads it: octal numbers, merged mappings, and base-60 numbers and dates as strings', () => {
    const text = 'base: &b {mode: 0440, keep: 1}\none: {<<: *b, keep: 2}\nport: 22:30\nday: 2001-01-01\ndot: .\n'
    expect(parsed(text).value).toEqual({
      base: { mode: 0o440, keep: 1 },
      one: { mode: 0o440, keep: 2 },
      port: '22:30',
      day: '2001-01-01',
      dot: '.',
    })
  })

  it('refuses a duplicate key, with its line and column', () => {
    expect(faultsOf('a: 1\nb:\n  c: 1\n  c: 2\n')).toEqual([mentions('4:3:', 'duplicate')])
  })

  it('refuses scalars that parsers read differently, and numbers that lose precision', () => {
    expect(faultsOf('a: yes\nb: 1e6\nc: 12345678901234567890\n1: x\n__proto__: y\n').map((one) => one.split('. ')[0])).toEqual([
      mentions('1:4:', '"yes"', 'ambiguous'),
      mentions('2:4:', '1e6'),
      mentions('3:4:', '12345678901234567890'),
      mentions('4:1:', 'key 1', 'string'),
      mentions('5:1:', '__proto__'),
    ])
  })

  it('refuses tags, a second document and half a file', () => {
    expect(faultsOf('a: !!binary aGk=\n')).toHaveLength(1)
    expect(faultsOf('a: !reset x\n')).toHaveLength(1)
    expect(faultsOf('a: 1\n---\nb: 1\n')).toHaveLength(1)
    expect(faultsOf('a: "half')).toHaveLength(1)
  })

  it('limits aliases and nesting, and accepts a few of either', () => {
    const bomb = [
      'a: &a [1,1,1,1,1,1,1,1,1,1]',
      ...'bcdefgh'.split('').map((name, at) => `${name}: &${name} [${Array<string>(10).fill(`*${'abcdefg'[at]}`).join()}]`),
    ]
    expect(faultsOf(bomb.join('\n'))[0]).toMatch(/aliases/)
    for (const open of ['[', '{', '- ', '? ']) expect(faultsOf(open.repeat(100_000))[0], open).toMatch(/nested too deeply/)
    expect(faultsOf(`a: ${'['.repeat(200)}${']'.repeat(200)}`)[0]).toMatch(/nested too deeply/)
    expect(faultsOf('a: &a [1]\nb: *a\nc: *a\n')).toEqual([])
  })

  it.each([
    ['values', () => `[${'0,'.repeat(1_900_000)}0]`, 'YAML tokens'],
    ['lines', () => `a: |\n${'\n'.repeat(600_000)} b`, 'YAML tokens'],
    ['anchors', () => `[${'&a 0,'.repeat(10_001)}]`, 'anchors and aliases'],
    ['copies of a long string', () => `[&a ${'x'.repeat(1e6)}${',*a'.repeat(40)}]`, 'million characters'],
    ['values under a long key', () => `? ${'x'.repeat(1e6)}\n: [${'0,'.repeat(40)}]`, 'million characters'],
  ])('refuses too many %s', (_, text, limit) => {
    expect(faultsOf(text())).toEqual([mentions(limit)])
  })

  it('lets other work run while it reads a large file', async () => {
    const other = new Promise((resolve) => setImmediate(resolve, 'other'))
    const large = loadYaml('f', 'x'.repeat(100_000))
    expect([await Promise.race([large, other]), (await large).ok]).toEqual(['other', true])
  })

  it('counts the files that share a budget together', () => {
    const budget = { values: 5, characters: 1000 }
    expect(['a', 'b'].map((file) => parseYaml(file, '[1, 2]', 'strict', budget).ok)).toEqual([true, false])
  })

  it('keeps few of a flood of syntax errors', () => {
    for (const text of [`"${'\\q'.repeat(1000)}"`, `a: 1\n${']'.repeat(1000)}`])
      expect(atOnce(parseBounded(text, {})).errors.length).toBeLessThan(110)
  })

  it('parses a mapping with very many keys in less than quadratic time', () => {
    // In quadratic time, 30,000 keys would take minutes.
    const many = Array.from({ length: 30_000 }, (_, at) => `k${at}: v`).join('\n')
    expect(faultsOf(`${many}\nk7: v`)).toEqual([mentions('30001:1:', 'duplicate')])
  })

  it('refuses a file of more than 4 MiB, and accepts a smaller one', () => {
    expect(faultsOf(`a: ${'x'.repeat(4 * 1024 * 1024)}`)[0]).toMatch(/larger than 4 MiB/)
    expect(faultsOf(`a: ${'x'.repeat(1024 * 1024)}`)).toEqual([])
  })

  it('knows the positions of keys and values, and the nearest position for a merged value', () => {
    const document = parsed('base: &b {x: 1}\nlist:\n- k: v\n- <<: *b\n', 'f')
    expect(document.spotOf(['list', 0, 'k'], 'key')).toEqual({ file: 'f', line: 3, column: 3 })
    expect(document.spotOf(['list', 0, 'k'])).toEqual({ file: 'f', line: 3, column: 6 })
    expect(document.spotOf(['list', 1, 'x'])).toEqual({ file: 'f', line: 4, column: 3 })
    expect(document.spotOf(['nowhere'])).toEqual({ file: 'f', line: 1, column: 1 })
  })
})
