import type { Engine } from '../../src/engine/engine.ts'
import { enrolMissing } from '../../src/engine/sweep/enrol.ts'
import type { Store } from '../../src/store/store.ts'

/** Enrols backends for sweeps with nothing due, so no tick starts an unrequested sweep before the suite moves its clock. */
export const enrolAtRest = async ({ context }: Engine): Promise<void> => {
  await context.store.write(async (tx) => {
    const within: Pick<Store, 'read' | 'write'> = { read: (body) => body(tx), write: (body) => body(tx) }
    if ((await enrolMissing({ ...context, store: within as Store })) > 0)
      await tx.db.updateTable('cleanups').set({ due_at: null }).where('lock_fence', '=', 0).execute()
  })
}
