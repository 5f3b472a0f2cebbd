/** Setup for every test file: lets the example provider import the sources under the package's name. */
import nodeModule from 'node:module'
import { afterAll, expect } from 'vitest'

if (/docs\/examples|provider-packages/.test(expect.getState().testPath)) {
  const source = new URL('../../src/plugin/index.ts', import.meta.url).href
  const hooks = nodeModule.registerHooks({ resolve: (name, context, next) => next(name === 'leasehold/provider' ? source : name, context) })
  afterAll(() => hooks.deregister())
}
