import { expect, it } from 'vitest'
import { withTeardown } from '../../src/lib/teardown.ts'

it.each([
  { failing: [], result: 'work' },
  { failing: ['engine'], result: 'Error: engine' },
  { failing: ['work', 'engine'], result: 'Error: work' },
])('runs all steps in reverse when $failing fail, and throws the first error', async ({ failing, result }) => {
  const done: string[] = []
  const step = (name: string): string => {
    done.push(name)
    if (failing.some((one) => one === name)) throw new Error(name)
    return name
  }
  const ended = await withTeardown(async (atEnd) => {
    atEnd(() => step('store'))
    atEnd(() => step('engine'))
    return step('work')
  }).catch(String)
  expect([ended, done]).toEqual([result, ['work', 'engine', 'store']])
})
