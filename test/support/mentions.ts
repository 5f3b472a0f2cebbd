import { expect } from 'vitest'

/** Matches a message that has these facts in this order, whatever the wording between them. */
export const mentions = (...facts: string[]) =>
  expect.stringMatching(new RegExp(facts.map((fact) => fact.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')).join('.*'), 's'))
