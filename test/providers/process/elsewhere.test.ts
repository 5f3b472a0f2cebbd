import { existsSync, rmSync, symlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { context } from '../../../src/plugin/conformance/request.ts'
import { openBoxes } from './support.ts'

it('the folder of a box that was made under another data folder is reported, and not called gone', async () => {
  const [maker, other] = [openBoxes(), openBoxes()]
  onTestFinished(async () => void (await Promise.all([maker.dispose(), other.dispose()])))
  const { resource, folder } = await maker.make()
  await other.provider.remove(resource, other.config, context())
  expect(existsSync(folder)).toBe(true)
  const read = () => other.provider.read(resource, other.config, context())
  await expect.poll(read).toMatchObject({
    kind: 'absent',
    proof: expect.stringContaining(`${folder} still exists`) as string,
    contradictions: [{ why: expect.stringContaining(folder) as string }],
  })
  rmSync(folder, { recursive: true })
  expect(await read()).toMatchObject({
    kind: 'absent',
    proof: expect.stringMatching(/directory (does not|no longer) exist/) as string,
    contradictions: [],
  })
  // A symlink loop blocks even root, as a permission would block other users.
  const above = dirname(folder)
  rmSync(above, { recursive: true })
  symlinkSync(above, above)
  const barred = await read()
  rmSync(above)
  expect(barred).toMatchObject({
    proof: expect.stringContaining(`${folder} cannot be checked (ELOOP)`) as string,
    contradictions: [{ why: expect.stringContaining(folder) as string }],
  })
})
