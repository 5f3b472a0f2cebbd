/** The engine with the `daytona` provider. */
import { expect, it, onTestFinished } from 'vitest'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { root } from '../../support/engine.ts'
import { daytonaWorld } from './support.ts'

const open = async () => {
  const { daytona, provider, config } = await daytonaWorld()
  onTestFinished(daytona.stop)
  const w = await cloudEngine(provider, 'daytona', config, { pauseMs: 2 })
  const removalsOf = async (id) => (await readReceipt(w.engine.context, root, id)).removals
  return { ...w, daytona, removalsOf }
}

it.each([
  ['build_failed', 'pull access denied for ubunut'],
  ['error', 'the container did not start'],
])('ends the removal of a sandbox in the state %s without a finding, and the receipt says hidden', async (state, errorReason) => {
  const w = await open()
  w.daytona.onCreate = (sandbox) => w.daytona.change(sandbox, { state, errorReason })
  const { id, failureError } = await w.lease()
  expect(failureError).toContain(errorReason)
  await w.eventually('every removal ends', async () => (await w.removalsOf(id)).every((one) => one.state === 'gone'))
  for (const { verdict, summary } of await w.removalsOf(id))
    expect([verdict, summary]).toEqual(['hidden', expect.stringMatching(new RegExp(`was hidden, not deleted.*${errorReason}`))])
  const { causeText } = (await w.removalsOf(id)).find(({ cause }) => cause === 'create-interrupted')
  expect(causeText).toMatch(new RegExp(`^the create did not complete: .*${errorReason}$`))
  expect([(await w.sweep(3)).outcome, await w.findings()]).toEqual(['clean', []])
})

it.each([
  ['hidden', true],
  ['deleted', false],
])('says %s of a released sandbox (its deletion fails on the runner: %s)', async (verdict, deletionsFail) => {
  const w = await open()
  w.daytona.deletionsFail = deletionsFail
  const { id } = await w.lease()
  const { cleanup } = await w.release(id)
  expect(cleanup.hidden).toEqual(deletionsFail ? expect.stringContaining('the runner is unreachable') : undefined)
  const [removal] = await w.removalsOf(id)
  expect([removal.verdict, removal.summary.includes('the runner is unreachable')]).toEqual([verdict, deletionsFail])
  expect([(await w.sweep(3)).outcome, await w.findings()]).toEqual(['clean', []])
})

it.each([
  ['arrives', false],
  ['is lost', true],
])("fails a lease that the organization's maximum lifespan would cut short, when the create's answer %s", async (_, isLost) => {
  const w = await open()
  w.daytona.longestMinutes = 60
  const restore = w.daytona.inject(({ method, path }) => isLost && method === 'POST' && path === '/sandbox' && 'lose-answer')
  expect(await w.lease({ ttlSeconds: 56 * 60 })).toMatchObject({ state: 'failed', failureError: expect.stringContaining('--ttl 55m or') })
  await w.eventually('the sandbox is deleted', () => w.daytona.sandboxes.size === 0)
  restore()
  expect(await w.lease({ ttlSeconds: 55 * 60 })).toMatchObject({ state: 'active' })
})
