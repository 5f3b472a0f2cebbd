/** Setup for every test file: saves the compiled modules for later workers. Node.js would save them on exit, but Vitest kills its workers. */
import { flushCompileCache } from 'node:module'
import { afterAll } from 'vitest'

afterAll(() => flushCompileCache())
