import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { checkHost } from '../../../src/providers/process/doctor.ts'

it.each([
  [
    'warns if',
    { noProc: 'mount: permission denied' },
    { level: 'warning', message: expect.stringMatching(/own \/proc.*permission denied/) },
  ],
  ['does not warn unless', {}, { level: 'ok' }],
])('doctor %s a box cannot have its own /proc', async (_what, probed, expected) => {
  const data = mkdtempSync(join(tmpdir(), 'leasehold-own-proc-'))
  onTestFinished(() => rmSync(data, { recursive: true }))
  const probe = async () => ({ kind: 'possible', userNamespace: false, ...probed })
  const checks = await checkHost(data, { mode: 'auto', graceSeconds: 5 }, probe, new AbortController().signal)
  expect(checks.find(({ name }) => name === 'process: boxes')).toMatchObject(expected)
})
