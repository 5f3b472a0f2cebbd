/** A rehearsal's folder, `rehearsals/ID` in the data folder. Only the process that has its lock uses its database and starts its coordinator. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { installationOf } from '../../../engine/installation/index.ts'
import { makeFolder } from '../../../lib/make-folder.ts'
import { closeShared } from '../../../lib/remote/shared-ssh.ts'
import type { InstallationId } from '../../../model/ids.ts'
import type { Settings } from '../../../model/settings/config.ts'
import { parseSweeps } from '../../../model/settings/declared-sweeps.ts'
import { tryFileLock } from '../../../store/claim-lock.ts'
import { openClaims } from '../../../store/claims.ts'
import { openStore } from '../../../store/open.ts'
import { databaseFile } from '../../../store/sqlite/backup.ts'
import type { Store } from '../../../store/store.ts'
import { CliError, messageOf } from '../../support/errors.ts'
import type { Io } from '../../support/io.ts'
import type { Orders } from './child.ts'
import { startCoordinator, type Coordinator } from './coordinator.ts'
import type { Fault } from './faults.ts'
import { rehearsalsFolder } from './unfinished.ts'

export interface Rehearsal {
  folder: string
  dataFolder: string
  store: Store
  installation: InstallationId
  /** The latest one, which may have ended. */
  coordinator?: Coordinator
  restart(sweeps: Orders['sweeps'], fault?: Fault): Promise<Coordinator>
  close(folder: 'keep' | 'delete'): Promise<void>
}

/** Creates the folder if it is missing. */
export const openRehearsal = async (io: Io, settings: Settings, id: string): Promise<Rehearsal | 'running'> => {
  const folder = join(rehearsalsFolder(settings), id)
  const dataFolder = settings.data.value
  makeFolder(rehearsalsFolder(settings), 0o700)
  // The lock comes before the folder, so that no other process takes a new rehearsal for an abandoned one.
  const unlock = await tryFileLock(`${folder}.lock`)
  if (unlock === null) return 'running'
  makeFolder(folder, 0o700)
  const store = await openStore(databaseFile(folder)).catch((error: unknown) => {
    unlock()
    throw new CliError(
      `cannot open the database in ${folder}: ${messageOf(error)}. If you have verified that its test left no machine, delete that folder`,
    )
  })
  const rehearsal: Rehearsal = {
    folder,
    dataFolder,
    store,
    installation: (await installationOf(store)).installation_id,
    async restart(sweeps, fault = { kind: 'none' }) {
      await rehearsal.coordinator?.stop('SIGTERM')
      const { policyLabels } = parseSweeps(settings.sweeps.value)
      const { providerPackages } = settings
      rehearsal.coordinator = await startCoordinator(io, { folder, dataFolder, providerPackages, sweeps, policyLabels, fault })
      return rehearsal.coordinator
    },
    async close(fate) {
      await rehearsal.coordinator?.stop('SIGTERM')
      await store.close()
      const claims = openClaims(folder)
      for (const leaseID of claims.ids()) closeShared(claims.privateFiles(leaseID).folder, 'exit')
      if (fate === 'delete') for (const path of [folder, `${folder}.lock`]) rmSync(path, { recursive: true, force: true })
      unlock()
    },
  }
  return rehearsal
}
