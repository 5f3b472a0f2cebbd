/** Says what an adoption deletes and holds, and which machines are newer than the backup. */
import { eachBounded } from '../../lib/bounded.ts'
import { errorText, redact } from '../../lib/redact.ts'
import { holdAmong } from '../../model/removal/blocks.ts'
import { resourcesOf } from '../../model/removal/record.ts'
import { isOpenRemoval } from '../../model/removal/state.ts'
import { projectLabel } from '../../model/labels/index.ts'
import { leader } from '../../model/sweep/group.ts'
import { isUnknownGroup, isVerifiable, ownerAndDeadline, type NewerMachine } from '../../model/sweep/newer.ts'
import { listBackends, type BackendRow } from '../../store/backends.ts'
import type { InstanceRow } from '../../store/instances.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { unfinishedRemovals } from '../../store/removals.ts'
import type { Session } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { readOwnIdentity } from '../identity/own-identity.ts'
import { readRemovals } from '../remove/load.ts'
import type { Classified } from '../sweep/classify.ts'
import { backstopPolicyOf, unenrolledWork } from '../sweep/load.ts'
import { whyNewerIsHeld } from '../sweep/record-newer.ts'
import { inspect } from '../sweep/run.ts'
import { machineText, type AdoptedMachines } from './adopt-machines.ts'

const atOnce = 8
/** The client waits 30 s for the answer. */
const listingMs = 20_000

/** What the accounts show now. */
export interface ListedAccounts {
  newer: NewerMachine[]
  /** The newer machines that get a hold when a sweep records them. */
  heldNewer: string[]
  /** The groups that sweeps in `delete` mode will delete, unless adoption holds them. */
  orphans: Classified[]
  /** The backends that could not be listed completely, each with the reason. */
  gaps: string[]
  /** The epochs in the signed tags of the groups that this database lacks. */
  epochs: number[]
}

const nothing: ListedAccounts = { newer: [], heldNewer: [], orphans: [], gaps: [], epochs: [] }

const listAccount = async (context: EngineContext, backend: BackendRow, signal: AbortSignal): Promise<ListedAccounts> => {
  const work = await unenrolledWork(context, backend)
  if (!work) return nothing
  const gap = (why: string): string[] => [`${work.cleanup.id} (${redact(why)})`]
  const listed = await inspect(context, work, signal).catch((error: unknown) => ({ kind: 'raised', error: errorText(error) }) as const)
  if (listed.kind === 'raised') return { ...nothing, gaps: gap(listed.error) }
  if (listed.kind === 'stranded') return { ...nothing, gaps: gap(`its credentials lead to ${listed.reached}`) }
  const own = await context.store.read((session) => readOwnIdentity(session, context.installation.installation_id, false))
  const newerOf = ({ target, group }: Classified): NewerMachine => {
    const { labels, name } = leader(group)
    const details = ownerAndDeadline(group, backstopPolicyOf(work.provider)) + (isVerifiable(group, own) ? '' : ', cannot be recorded')
    return {
      target,
      slug: redact(labels?.['slug'] ?? name),
      project: redact(labels?.[projectLabel] ?? 'unknown'),
      details: redact(details),
    }
  }
  const { classified, inventory } = listed
  const isComplete = inventory.cells.every(({ state, kind }) => state.kind === 'complete' || kind !== work.provider.ownerKind)
  const deletes = work.settings.mode.value === 'delete'
  const now = await context.store.now()
  const { holds } = await context.store.read((session) => readObstacles(session, now))
  const newer = classified.filter(({ verdict }) => isUnknownGroup(verdict.reason))
  const recorded = newer.filter(({ group }) => work.settings.mode.value !== 'off' && isVerifiable(group, own))
  return {
    newer: newer.map(newerOf),
    heldNewer: recorded.filter((one) => whyNewerIsHeld(work, one, holds) !== null).map(({ target }) => target),
    orphans: classified.filter(({ verdict }) => deletes && verdict.kind === 'orphan'),
    gaps: isComplete ? [] : gap('the listing was incomplete'),
    epochs: classified.flatMap(({ rewind }) => rewind?.epoch ?? []),
  }
}

/** Writes nothing. Backends of one account show the same groups, which are named once. */
export const listAccounts = async (context: EngineContext): Promise<ListedAccounts> => {
  const backends = await context.store.read((session) => listBackends(session, null))
  const signal = AbortSignal.timeout(listingMs)
  const all = await eachBounded(backends, atOnce, (backend) => listAccount(context, backend, signal))
  return {
    newer: [...new Map(all.flatMap(({ newer }) => newer).map((one) => [one.target, one])).values()],
    heldNewer: [...new Set(all.flatMap(({ heldNewer }) => heldNewer))],
    orphans: all.flatMap(({ orphans }) => orphans),
    gaps: all.flatMap(({ gaps }) => gaps),
    epochs: [...new Set(all.flatMap(({ epochs }) => epochs))],
  }
}

/** Call this once the adoption's holds are written. It includes the removals that have only parts left, such as a disk. */
export const deletedByAdoption = async (
  session: Session,
  now: number,
  machines: AdoptedMachines,
  heldBoxes: readonly InstanceRow[],
): Promise<string[]> => {
  const heldIds = new Set(heldBoxes.map(({ id }) => id))
  const ending = machines.deleted.filter(({ attempt }) => !heldIds.has(attempt.instance_id))
  const named = new Set(ending.map(({ attempt }) => attempt.id))
  const open = (await unfinishedRemovals(session, null)).filter((row) => isOpenRemoval(row.state) && !named.has(row.attempt_id))
  const works = await readRemovals(
    session,
    open.map(({ id }) => id),
    now,
  )
  const others = works.flatMap((work) => (work && !holdAmong(work.holds, work.target) ? [work.removal] : []))
  const removalText = (row: (typeof others)[number]): string => {
    const ids = resourcesOf(row).map(({ nativeId }) => nativeId)
    return ids.length === 0 ? `what remains of ${row.name}` : `what remains of ${row.name} (${ids.join(', ')})`
  }
  return [...ending.map(machineText), ...others.map(removalText)]
}

interface Effects extends ListedAccounts {
  deleted: readonly string[]
  held: AdoptedMachines['held']
  heldBoxes: readonly InstanceRow[]
}

/** One sentence for each effect that applies to any machine. */
export const adoptionSentences = ({ deleted, orphans, held, heldBoxes, newer, heldNewer, gaps }: Effects): string[] => {
  const sentence = (before: string, names: readonly string[], after = ''): string[] =>
    names.length === 0 ? [] : [`${before} ${names.join(', ')}${after}.`]
  const heldTexts = held.map(({ machine, why }) => `${machineText(machine)}, because ${why}`)
  const boxNames = heldBoxes.map(({ name }) => name)
  const heldRefs = new Set<string | null>(held.map(({ machine }) => machine.attempt.ref))
  const unheld = new Set(orphans.filter(({ group }) => !heldRefs.has(group.ref)).map(({ target }) => target))
  return [
    ...sentence('Adoption deletes', deleted),
    ...sentence('Sweeps then delete the orphans', [...unheld], ', once their quarantine has ended'),
    ...sentence('Adoption holds', heldTexts, '; see "leasehold hold list"'),
    ...sentence('Adoption holds the pool boxes', boxNames, ' for 24 hours; those without a live lease are then wiped or deleted'),
    ...sentence(
      'Newer than the backup, and not deleted without "leasehold discard":',
      newer.map(({ target, details }) => `${target} (${details})`),
      '. Their backstops keep running unless they are held; see "leasehold findings"',
    ),
    ...sentence('Adoption holds the newer machines', heldNewer, ' indefinitely, because their backstops were postponed'),
    ...sentence('Newer machines may be missing here, because these backends could not be listed:', gaps),
  ]
}
