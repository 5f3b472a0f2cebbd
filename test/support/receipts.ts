/** Deletions to ask receipts of, and the asking. */
import { expect } from 'vitest'
import type { Actor } from '../../src/engine/actor.ts'
import { releaseLease } from '../../src/engine/leases/index.ts'
import { readReceipt } from '../../src/engine/receipt/index.ts'
import { sealAll } from '../../src/engine/background/seal.ts'
import type { LeaseView } from '../../src/model/wire/index.ts'
import type { ReceiptRemovalView, ReceiptView } from '../../src/model/wire/audit.ts'
import type { Store } from '../../src/store/store.ts'
import { verify } from './audit-chain.ts'
import { ann, leaseOn, leaseWhen, root } from './engine.ts'
import { advance } from './stores.ts'
import { long, type SweepWorld } from './sweep-world.ts'
import { until } from './until.ts'

export const seal = async (store: Store): Promise<void> => {
  await advance(store, 6_000)
  await sealAll(store, 're_test')
  await until(async () => (await verify(store)).unsealed.count === 0, 'all is sealed')
}

export const receipt = (w: SweepWorld, key: string, actor: Actor = root): Promise<ReceiptView> => readReceipt(w.engine.context, actor, key)

export const only = async (w: SweepWorld, key: string): Promise<ReceiptRemovalView> => {
  const { removals } = await receipt(w, key)
  expect(removals).toHaveLength(1)
  return removals[0] as ReceiptRemovalView
}

export const released = async (w: SweepWorld): Promise<LeaseView> => {
  const lease = await leaseOn(w.engine, long)
  await releaseLease(w.engine.context, ann, lease.id, {})
  return leaseWhen(w.engine, lease.id, (view) => view.cleanup.state === 'gone')
}
