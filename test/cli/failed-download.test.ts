/** How long a coordinator keeps the SSH box of a failed download. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { attachBox } from '../../src/library/index.ts'
import { onSshd, openWorld } from '../library/world.ts'
import { slow } from '../modes/world.ts'
import { hasSshd } from '../support/services/sshd.ts'
import { sh } from './boxes/checkout.ts'

it.runIf(hasSshd)('a failed download keeps its box until the TTL, and until cp has fetched the file that exists', slow, async () => {
  const world = await openWorld('coordinator', onSshd())
  onTestFinished(() => world.close())
  const { root, inProcess, json } = world
  const blocked = join(root, 'blocked')
  const fine = join(root, 'fine')
  sh(root, 'mkdir -p blocked/result/folder')
  const { id } = await json('warmup', '--ttl', '12h')
  const after = async (line, env = {}) => {
    const { status } = await inProcess.cli(line.split(' '), { env })
    const { expiresAt } = await json('status', id)
    return { status, hoursLeft: Math.round((Date.parse(expiresAt) - Date.now()) / 1_800_000) / 2 }
  }
  const run = (flags, to, env) => after(`run --id ${id} ${flags} --download-to ${to} -- touch result`, env)

  expect(await run('--download result', fine)).toEqual({ status: 0, hoursLeft: 0.5 })
  expect(await run('--download mistyped', fine)).toEqual({ status: 125, hoursLeft: 0.5 })
  expect(await run('--download result --download mistyped', blocked)).toEqual({ status: 125, hoursLeft: 12 })
  expect(await after(`run --id ${id} -- true`)).toEqual({ status: 0, hoursLeft: 12 })
  expect(await after(`cp ${id}:result ${fine}`)).toEqual({ status: 0, hoursLeft: 0.5 })
  expect(await run('--download result', blocked, { CI: 'true' })).toEqual({ status: 125, hoursLeft: 0.5 })

  await using box = await attachBox(id, { environment: world.options.environment })
  await expect(box.download('result', blocked)).rejects.toMatchObject({ code: 'transfer_failed' })
  expect((await after(`status ${id}`)).hoursLeft).toBe(12)
  await box.download('result', fine)
  expect((await after(`status ${id}`)).hoursLeft).toBe(0.5)
})
