/** Restores a backup under a running engine, for tests that keep their clock and cloud. `copies.ts` makes real copies. */
import { adoptInstallation } from '../../src/engine/admin/index.ts'
import { addStop } from '../../src/store/stops.ts'
import { drain } from './drain.ts'
import { root } from './engine.ts'

const tables = ['leases', 'instances', 'ledger', 'attempts', 'removals', 'holds', 'findings', 'orphan_charges', 'keys', 'cells', 'plans']

/** @returns a function that restores the records of boxes as they are now, and stops removals as a detected restore does */
export const backUp = async (store) => {
  const saved = []
  for (const table of tables) saved.push([table, await store.read(({ db }) => db.selectFrom(table).selectAll().execute())])
  return () =>
    store.write(async (tx) => {
      for (const [table, rows] of saved) {
        await tx.db.deleteFrom(table).execute()
        for (const row of rows) await tx.db.insertInto(table).values(row).execute()
      }
      await addStop(tx, { scope: '*', code: 'elsewhere', why: 'restored', evidence: '{}', epoch: null })
    })
}

/** Adopts the database, and runs the sweeps that this requests. */
export const adopt = async (engine) => {
  const view = await adoptInstallation(engine.context, root, { reason: 'restored', original: 'stopped' })
  await drain(engine)
  return view
}

export const previewOf = (engine) => adoptInstallation(engine.context, root, { reason: 'restored' }).catch(({ message }) => message)
