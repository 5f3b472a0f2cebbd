/** Tells a box that its provider only hid from one that it deleted. */
import { segment, type Client } from '../client/index.ts'
import type { ReceiptView } from '../model/wire/audit.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { descriptorOf } from '../providers/registry.ts'

/** @returns a sentence for each hidden box of the lease, with the provider's reason */
export const readHidden = async (client: Client, { id, provider }: Pick<LeaseView, 'id' | 'provider'>): Promise<string[]> => {
  if (!descriptorOf(provider)?.hidesFailedBoxes) return []
  const { receipt } = await client.get<{ receipt: ReceiptView }>(`/v1/receipts/${segment(id)}`)
  return receipt.removals.filter(({ verdict }) => verdict === 'hidden').map(({ summary }) => summary)
}
