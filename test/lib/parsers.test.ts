/** Seeded property tests of the parsers that we wrote. */
import { Readable } from 'node:stream'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { frameReader } from '../../src/lib/docker/frames.ts'
import { parseDuration } from '../../src/lib/duration.ts'
import { parseEnvFile } from '../../src/swarm/model/compose/env-file.ts'
import { substitute } from '../../src/swarm/model/interpolate.ts'
import { tarEntries, tarOf } from '../../src/providers/docker/tar.ts'

const seeded = { seed: 23, numRuns: 200 }
const soup = (...words: string[]) => fc.string({ unit: fc.constantFrom(...words), maxLength: 20, size: 'max' })
const name = fc.stringMatching(/^[A-Z_][A-Z0-9_]{0,8}$/)
const chunkSize = fc.integer({ min: 1, max: 700 })
const chunks = (bytes: Buffer, size: number) =>
  Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) => bytes.subarray(at * size, (at + 1) * size))

describe('durations', () => {
  it('add up in every spelling, case and spacing', () => {
    const space = fc.constantFrom('', ' ', '\t', '\u00a0')
    const part = (ms: number, ...words: string[]) =>
      fc
        .tuple(fc.nat(999), space, fc.mixedCase(fc.constantFrom(...words)), space)
        .map((pieces) => ({ text: pieces.join(''), ms: pieces[0] * ms }))
    const parts = fc.tuple(
      part(604_800_000, 'w', 'week', 'weeks'),
      part(86_400_000, 'd', 'day', 'days'),
      part(3_600_000, 'h', 'hr', 'hours'),
      part(60_000, 'm', 'min', 'minutes'),
      part(1000, 's', 'secs', 'second'),
      part(1, 'ms', 'milliseconds'),
    )
    fc.assert(
      fc.property(parts, (all) => {
        const milliseconds = all.reduce((sum, one) => sum + one.ms, 0)
        expect(parseDuration(all.map((one) => one.text).join(''))).toEqual({ ok: true, milliseconds })
      }),
      seeded,
    )
  })

  it('are whole milliseconds or an error', () => {
    fc.assert(
      fc.property(soup('1', '999999', '.', '-', ' ', 'm', 'S', 'w', 'e', 'constructor'), (text) => {
        const result = parseDuration(text)
        return result.ok ? Number.isSafeInteger(result.milliseconds) : result.problem !== ''
      }),
      seeded,
    )
  })
})

describe('env files', () => {
  it('keep every value with any line end and a byte order mark', () => {
    const lines = fc.array(fc.record({ name, value: fc.option(fc.string()) }, { noNullPrototype: true }))
    fc.assert(
      fc.property(lines, fc.constantFrom('\n', '\r\n', '\r'), fc.constantFrom('', '\ufeff'), (all, end, mark) => {
        const text = ['# comment', '', ...all.map((one) => (one.value === null ? one.name : `${one.name}=${one.value}`))].join(end)
        expect(parseEnvFile(mark + text)).toEqual({ ok: true, lines: all })
      }),
      seeded,
    )
  })

  it('give valid names or an error that quotes nothing', () => {
    fc.assert(
      fc.property(soup('canary', '=', ' ', '\u00a0', '#', '\n', '\r\n', '"'), (text) => {
        const result = parseEnvFile(text)
        return result.ok ? result.lines.every((one) => /^[^\s=]+$/.test(one.name)) : !result.message.includes('canary')
      }),
      seeded,
    )
  })
})

describe('interpolation', () => {
  it('unescapes text and inserts values without expanding them again', () => {
    const text = soup('$', '{', '}', 'A', ':-', ' ', '$&')
    fc.assert(
      fc.property(text, name, text, (literal, variable, value) => {
        const template = `${literal.replaceAll('$', () => '$$')}\${${variable}}\${unset:-d}`
        expect(substitute(template, new Map([[variable, value]]))).toEqual({ ok: true, text: `${literal}${value}d` })
      }),
      seeded,
    )
  })

  it('never puts a value in an error', () => {
    fc.assert(
      fc.property(soup('$', '${', '}', 'A', 'B', ':', '-', '?', '${A}'), (template) => {
        const result = substitute(template, new Map([['A', 'canary']]))
        return result.ok || !JSON.stringify(result).includes('canary')
      }),
      seeded,
    )
  })
})

describe('Docker frames', () => {
  const read = (pieces: Buffer[]) => {
    const out = { stdout: '', stderr: '' }
    pieces.forEach(frameReader((stream, data) => (out[stream] += data.toString('latin1'))))
    return out
  }

  it('give each stream its bytes however the input is split', () => {
    fc.assert(
      fc.property(fc.array(fc.tuple(fc.constantFrom(1, 2), fc.string())), fc.integer({ min: 1, max: 20 }), (frames, size) => {
        const bytes = Buffer.concat(
          frames.map(([stream, text]) => Buffer.from([stream, 0, 0, 0, 0, 0, 0, text.length, ...Buffer.from(text)])),
        )
        const of = (wanted: number) => frames.map(([stream, text]) => (stream === wanted ? text : '')).join('')
        expect(read(chunks(bytes, size))).toEqual({ stdout: of(1), stderr: of(2) })
      }),
      seeded,
    )
  })
})

describe('tar', () => {
  const entry = (path: string, text: string) => tarOf({ [path]: text }).subarray(0, -1024)
  const read = async (bytes: Buffer, size: number) => {
    const entries = []
    for await (const one of tarEntries(Readable.from(chunks(bytes, size)), 600)) if (entries.push(one) > 100) throw new Error('endless')
    return entries
  }
  const content = fc.oneof(fc.nat(1100), fc.constantFrom(0, 512, 600, 601)).map((length) => 'x'.repeat(length))
  const files = fc.array(fc.tuple(name, content), { maxLength: 3 })

  it('lists every file however the stream is split, and reports truncation', async () => {
    await fc.assert(
      fc.asyncProperty(files, chunkSize, fc.nat(), async (all, size, cut) => {
        const bytes = Buffer.concat([...all.map(([path, text]) => entry(path, text)), Buffer.alloc(512)])
        expect(await read(bytes, size)).toEqual(all.map(([path, text]) => ({ name: path, text: text.length > 600 ? null : text })))
        await expect(read(bytes.subarray(0, cut % bytes.length), size)).rejects.toThrow('truncated')
      }),
      seeded,
    )
  })

  it('rejects a stream that was cut between entries, or has a damaged header', async () => {
    const first = entry('a', 'one')
    await expect(read(first, 512)).rejects.toThrow('truncated')
    await expect(read(Buffer.concat([first, tarOf({ b: 'two' }).fill('-', 124, 125)]), 512)).rejects.toThrow('not a tar archive')
    expect(await read(Buffer.concat([first, tarOf({ b: 'two' })]), 512)).toHaveLength(2)
  })
})
