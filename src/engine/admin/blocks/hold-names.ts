/** Names the targets of holds, which store only ids. */
import { rowsIn } from '../../../store/bulk.ts'
import type { HoldRow } from '../../../store/holds.ts'
import { machinesNamed } from '../../../store/running.ts'
import type { Session } from '../../../store/store.ts'

/** Slugs and machine names, by target id. A resource has a name only while it is a running machine of the project. */
export const heldNames = async (session: Session, project: string | null, holds: readonly HoldRow[]): Promise<Map<string, string>> => {
  const idsOf = (type: HoldRow['target_type']): string[] => holds.filter((row) => row.target_type === type).map((row) => row.target_id)
  const leases = await rowsIn(session, 'leases', 'id', idsOf('lease'))
  const instances = await rowsIn(session, 'instances', 'id', idsOf('instance'))
  const machines = await machinesNamed(session, project, idsOf('resource'))
  return new Map([
    ...leases.map(({ id, slug }) => [id, slug] as const),
    ...instances.map(({ id, name }) => [id, name] as const),
    ...machines.map(({ resource_key: key, name }) => [key, name] as const),
  ])
}
