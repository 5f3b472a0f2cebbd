import v8 from 'node:v8'
import { expect, it, onTestFinished, vi } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { versionProblem } from '../../../src/providers/cloud/sdk-version.ts'
import { lazySdk } from '../../../src/providers/cloud/sdk.ts'

it('accepts a newer SDK, and names the version that replaces an older one', () => {
  expect(versionProblem('@aws-sdk/client-ec2', () => '4.0.0')).toBeNull()
  expect(versionProblem('@aws-sdk/client-ec2', () => '3.999.0')).toContain('3.999.0 is installed, but Leasehold needs 3.1184.0 or later')
})

it('loads an SDK with an exact version only in that version', async () => {
  const load = (version) => lazySdk('Daytona', [`@daytona/api-client@${version}`], async () => 'loaded')()
  await expect(load('0.1.0')).rejects.toThrow('npm install @daytona/api-client@0.1.0')
  expect(await load(manifest.devDependencies['@daytona/api-client'])).toBe('loaded')
})

it('limits the growth of the heap before an SDK loads', async () => {
  const setFlags = vi.spyOn(v8, 'setFlagsFromString').mockReturnValue()
  onTestFinished(() => setFlags.mockRestore())
  const flagsAtLoad = await lazySdk('AWS', [], async () => setFlags.mock.calls.flat())()
  expect(flagsAtLoad).toEqual(['--heap-growing-percent=50'])
})
