import { describe, expect, it } from 'vitest'
import { eventCodes, eventText, findingCodes, isKeptForever, type EventCode } from '../../src/model/codes.ts'
import { errorCodes, LeaseholdError } from '../../src/model/errors.ts'
import { mentions } from '../support/mentions.ts'

/** A payload that has every field that any code reads, each with `value`. */
const payloadOf = (value: unknown): never => new Proxy({}, { get: () => value }) as never
const codes = Object.keys(eventCodes) as EventCode[]

describe('event texts', () => {
  it.each(codes)('%s: one line, not empty, begins with a capital, no full stop at the end', (code) => {
    for (const value of ['box-1', '', 3, null, true, false]) {
      const text = eventText(code, payloadOf(value))
      expect(text.trim()).not.toBe('')
      expect(text).not.toMatch(/[\r\n]/)
      if (typeof value === 'string' && value !== '') expect(text).toMatch(/^[A-Z]|^box-1/)
      expect(text).not.toMatch(/undefined|\[object/)
      // The two texts for exhausted retries are full sentences.
      if (!code.startsWith('terminate.')) expect(text).not.toMatch(/\.$/)
    }
  })

  it.each(codes)('%s stays one line, whatever a provider answered', (code) => {
    for (const value of ['first\nsecond', 'first\r\n\r\nsecond', '\n', 'a\u2028b', 'a\u2029b', 'tab\tand\vmore\fof it', '\u001b[31mred']) {
      const text = eventText(code, payloadOf(value))
      expect(text).not.toMatch(/[\p{Cc}\u2028\u2029]/u)
      expect(text.trim()).not.toBe('')
    }
  })

  it('keep the text of the payload', () => {
    expect(eventText('lease.failed', { code: 'create_failed', error: 'no room:\n  try elsewhere' })).toEqual(
      mentions('create_failed', 'no room: try elsewhere'),
    )
  })

  it('for exhausted retries give the instance, backend, duration, cause and next step', () => {
    const payload = { name: 'calm-otter', id: 'in_1', backend: 'local', minutes: 15, error: 'HTTP 500.' }
    expect(eventText('terminate.gave-up.cleanup-retries', payload)).toEqual(
      mentions('calm-otter', 'in_1', 'local', '15 min', 'HTTP 500. ', 'retry'),
    )
    expect(eventText('terminate.gave-up.manual', { ...payload, how: 'box b-1 in here of acct' })).toEqual(
      mentions('calm-otter', 'in_1', 'local', '15 min', 'HTTP 500. ', 'manually', 'box b-1 in here of acct'),
    )
  })

  it('only deletion events are kept forever', () => {
    expect(codes.filter(isKeptForever)).toEqual(codes.filter((code) => /^(removal|terminate)\./.test(code)))
    expect(isKeptForever('lease.created')).toBe(false)
  })

  it('every code has a level and the form object.event', () => {
    for (const code of codes) {
      expect(code).toMatch(/^[a-z]+(\.[a-z-]+){1,2}$/)
      expect(['info', 'warning', 'error']).toContain(eventCodes[code].level)
    }
  })

  it('every finding has a one-line description', () => {
    for (const text of Object.values(findingCodes)) expect(text).toMatch(/^[A-Z][^\n]*\.$/)
  })
})

describe('errors', () => {
  it('each code has an error status and a sentence', () => {
    for (const { status, text } of Object.values(errorCodes)) {
      expect(status).toBeGreaterThanOrEqual(400)
      expect(status).toBeLessThan(600)
      expect(text).toMatch(/^[A-Z][^\n]*\.$/)
    }
  })

  it('an error carries its code, status and details', () => {
    const error = new LeaseholdError('lease_expired', 'lh_1: over', { lease: 'lh_1' })
    expect(error).toMatchObject({ code: 'lease_expired', status: 409, message: 'lh_1: over', details: { lease: 'lh_1' } })
  })
})
