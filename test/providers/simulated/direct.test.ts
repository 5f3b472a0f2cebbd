import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { context, rearming } from '../../../src/plugin/conformance/request.ts'
import { type DirectBoxes, directBoxes } from '../../../src/plugin/conformance/direct-boxes.ts'
import { type Account, openAccount } from './support.ts'

describe('a direct machine', () => {
  let account: Account
  let direct: DirectBoxes
  beforeEach(() => {
    account = openAccount()
    direct = directBoxes(account)
  })
  afterEach(() => account.dispose())

  it('has no backstop, while a brokered one has', async () => {
    const [own, brokered] = [await direct.make(), (await account.make()).resource]
    await account.provider.rearm?.(own, 1, account.config, rearming())
    account.advance(30 * 86_400)
    expect(await direct.read(own)).toMatchObject({ providerState: 'running' })
    expect(await account.provider.read(brokered, account.config, context())).toMatchObject({ kind: 'absent' })
  })

  it.each([
    ['error-before', 'ready'],
    ['error-after', 'running'],
  ] as const)('answers unknown to a move that meets %s, and is then %s', async (effect, state) => {
    const resource = await direct.make()
    account.fault('tag', effect)
    expect(await direct.move(resource, { state: 'running' })).toMatchObject({ kind: 'unknown' })
    expect((await direct.read(resource)).labels).toMatchObject({ state })
  })

  it('is not deleted on a read from before a heartbeat', async () => {
    const resource = await direct.make()
    const { version = '' } = await direct.read(resource)
    await direct.move(resource, {})
    expect(await account.provider.remove(resource, account.config, context(), { version })).toMatchObject({ kind: 'changed' })
  })

  it('shows its updated labels after it has stopped, and none in place of unreadable ones', async () => {
    const resource = await direct.make()
    await direct.move(resource, { keep: true })
    account.cloud.stop(resource.nativeId)
    expect((await direct.read(resource)).labels).toMatchObject({ keep: 'true' })
    account.cloud.setTags(resource.nativeId, null)
    expect(await direct.move(resource, {})).toMatchObject({ kind: 'unknown' })
    expect((await direct.read(resource)).labels).toBeNull()
  })
})
