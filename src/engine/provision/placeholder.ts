/** Inserts an instance, its ledger row and its first attempt in one transaction, before any resource exists (I1). */
import { letterFirst, uuidv7Hex } from '../../lib/ids.ts'
import { madeFrom } from '../../model/fleet/replace.ts'
import type { InstanceId, LeaseId, Ref, ScopeId } from '../../model/ids.ts'
import type { MachineSpec } from '../../model/provision/machine.ts'
import type { Services } from '../../model/provision/services.ts'
import { fleetById, fleetId } from '../../store/fleets.ts'
import { machineColumn } from '../../store/instances.ts'
import { insertOpenAttempt } from '../../store/attempts.ts'
import type { BackendRow } from '../../store/backends.ts'
import type { Tx } from '../../store/store.ts'

export interface Place {
  backend: BackendRow
  scope: ScopeId
  location: string
  machine: MachineSpec
  /** How long the provider's create may take. */
  deadlineMs: number
}

export interface PlaceholderFor {
  /** The display name. */
  name: string
  /** Null for a fleet's idle box or a host. */
  leaseId: LeaseId | null
  fleet: string | null
  /** The existing ref of an adopted box. */
  ref?: Ref
  services?: Services | undefined
  /** Makes it a dedicated host. */
  hostZone?: string
}

/** The lease and fleet, as the ledger stores them permanently. */
const parentsOf = ({ leaseId, fleet }: PlaceholderFor): string =>
  JSON.stringify({ ...(leaseId === null ? {} : { lease: leaseId }), ...(fleet === null ? {} : { fleet }) })

export const madeFromOf = ({ backend, machine }: Pick<Place, 'backend' | 'machine'>): string =>
  madeFrom(machine, JSON.parse(backend.config) as Record<string, unknown>)

/** A host runs nothing, and an adopted box has booted already. */
const setupFor = async (tx: Tx, backend: BackendRow, { fleet, ref, hostZone }: PlaceholderFor): Promise<string | null> => {
  if (ref !== undefined || hostZone !== undefined) return null
  const own = fleet === null ? null : (await fleetById(tx, fleetId(backend.project, fleet)))?.setup
  return own ?? (JSON.parse(backend.config) as { setup?: string }).setup ?? null
}

export const insertPlaceholder = async (
  tx: Tx,
  { backend, scope, location, machine, deadlineMs }: Place,
  wanted: PlaceholderFor,
): Promise<{ id: InstanceId; name: string }> => {
  const id = `in_${uuidv7Hex(tx.now)}` as InstanceId
  const ref = wanted.ref ?? (letterFirst(12) as Ref)
  await tx.db
    .insertInto('instances')
    .values({
      id,
      project: backend.project,
      backend: backend.name,
      provider: backend.provider,
      scope,
      location,
      name: wanted.name,
      ref,
      state: 'pending',
      lease_id: wanted.leaseId,
      attempt_id: null,
      created_at: tx.now,
      changed_at: tx.now,
      terminated_at: null,
      gave_up_at: null,
      fleet: wanted.fleet,
      machine: machineColumn(machine),
      made_from: wanted.fleet === null ? null : madeFromOf({ backend, machine }),
      setup: await setupFor(tx, backend, wanted),
      services: wanted.services ? JSON.stringify(wanted.services) : null,
      host_zone: wanted.hostZone ?? null,
      served: wanted.leaseId === null ? 0 : 1,
      due_at: tx.now,
      lock_owner: null,
      lock_until: null,
    })
    .execute()
  await tx.db
    .insertInto('ledger')
    .values({
      ref,
      project: backend.project,
      owner_kind: 'instance',
      owner_id: id,
      owner_name: wanted.name,
      parents: parentsOf(wanted),
      issued_at: tx.now,
      owner_closed_at: null,
    })
    .execute()
  await insertOpenAttempt(
    tx,
    { ref, instance_id: id, number: 1, project: backend.project, backend: backend.name, scope, location },
    deadlineMs,
  )
  return { id, name: wanted.name }
}
