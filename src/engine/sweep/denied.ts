/** Reports each kind whose listing is denied, and resolves the finding when the kind can be listed again. */
import { cellsNot, type Cell } from '../../model/sweep/inventory.ts'
import type { Session, Tx } from '../../store/store.ts'
import { reportFinding, resolveAbout } from '../record.ts'
import { unswept } from '../../store/findings.ts'
import type { SweepWork } from './load.ts'
import type { Inspected } from './inspected.ts'

interface DeniedKind {
  /** `provider/location/kind`. */
  key: string
  location: string
  kind: string
  permission: string
}

const keyOf = (work: SweepWork, { location, kind }: Cell): string => `${work.backend.provider}/${location}/${kind}`

const deniedKinds = (work: SweepWork, inspected: Inspected): DeniedKind[] =>
  inspected.inventory.cells.flatMap((cell) =>
    cell.state.kind === 'denied'
      ? [{ key: keyOf(work, cell), location: cell.location, kind: cell.kind, permission: cell.state.permission }]
      : [],
  )

const knownKeys = async (session: Session, work: SweepWork): Promise<Set<string>> => {
  const open = await session.db
    .selectFrom('findings')
    .select('target_id')
    .where('code', '=', 'denied-kind')
    .where('state', '=', 'open')
    .where('project', '=', work.backend.project)
    .where('backend', '=', work.backend.name)
    .execute()
  return new Set(open.map((row) => row.target_id))
}

/** Counts the denied kinds that no earlier sweep has reported. */
export const countNewlyDenied = async (session: Session, work: SweepWork, inspected: Inspected): Promise<number> => {
  const known = await knownKeys(session, work)
  return deniedKinds(work, inspected).filter(({ key }) => !known.has(key)).length
}

/** @returns how many are new */
export const recordDenied = async (tx: Tx, work: SweepWork, inspected: Inspected): Promise<number> => {
  const { name, project } = work.backend
  const known = await knownKeys(tx, work)
  const denied = deniedKinds(work, inspected)
  for (const { key, location, kind, permission } of denied)
    await reportFinding(tx, {
      code: 'denied-kind',
      project,
      scope: inspected.scope,
      target: { type: 'kind', id: key, name: key },
      message: `permission to list ${kind} in ${location} was denied: ${permission}`,
      evidence: { permission },
      sweep: { ...unswept, backend: name },
    })
  // A listing that failed in another way does not show that the permission was granted.
  const unlisted = new Set(cellsNot(inspected.inventory, 'complete').map((cell) => keyOf(work, cell)))
  const granted = [...known].filter((key) => !unlisted.has(key))
  await resolveAbout(tx, 'kind', granted, 'denied-kind', { project })
  return denied.filter(({ key }) => !known.has(key)).length
}
