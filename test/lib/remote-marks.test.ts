import fc from 'fast-check'
import { expect, it } from 'vitest'
import { markReader } from '../../src/lib/remote/marks.ts'

it('separates marks from data wherever the stream is cut', () => {
  const data = fc.array(fc.constantFrom('\xf8', '\xf8ta', 'x', '0', '\n')).map((parts) => parts.join(''))
  const property = fc.property(data, data, fc.integer({ min: 1, max: 20 }), (before, after, size) => {
    const stream = Buffer.from(`${before}\xf8tag255;${after}`, 'latin1')
    let seen = ''
    const read = markReader(
      'tag',
      (chunk) => (seen += chunk.toString('latin1')),
      (value) => (seen += `<${value}>`),
    )
    for (let at = 0; at < stream.length; at += size) read(stream.subarray(at, at + size))
    read(null)
    expect(seen).toBe(`${before}<255>${after}`)
  })
  fc.assert(property, { seed: 1, numRuns: 500 })
})
