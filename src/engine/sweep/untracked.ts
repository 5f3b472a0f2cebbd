/** Names the resources that this database cannot claim, and opens a finding for each that looks forgotten. */
import { isoOrNull } from '../../lib/iso-time.ts'
import { redact } from '../../lib/redact.ts'
import { isDirect } from '../../model/direct/labels.ts'
import type { ScopeId } from '../../model/ids.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { ObservedResource } from '../../model/sweep/observed-resource.ts'
import { isOverdue, lastDeadline, untrackedMessage, untrackedReasons } from '../../model/sweep/untracked.ts'
import type { Price, UntrackedListView, UntrackedView } from '../../model/wire/index.ts'
import { rowsIn } from '../../store/bulk.ts'
import { unswept } from '../../store/findings.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { priceLookup } from '../backends/prices.ts'
import { memberSnapshot } from '../reports/member-snapshot.ts'
import { reportFinding, resolveAbout } from '../record.ts'
import type { Classified } from './classify.ts'
import { couldShow, type SweepContext } from './findings.ts'
import type { Listing } from './listing.ts'
import type { SweepWork } from './load.ts'

/** The bound on both the report's list and the findings that one sweep writes. */
const most = 100

export interface Untracked {
  report: UntrackedListView
  /** The targets of all overdue groups. */
  overdue: ReadonlySet<string>
  findings: { view: UntrackedView; head: ObservedResource; price: Price | null }[]
}

interface Candidate {
  why: UntrackedView['why']
  head: ObservedResource
  members: readonly ObservedResource[]
}

/** A resource that lost its ref is still tracked if its attempt is bound. */
const withoutRef = async ({ store }: EngineContext, { unreferenced: { resources } }: Listing): Promise<Candidate[]> => {
  const tokenOf = (one: ObservedResource): string => one.fixedAttemptToken ?? ''
  const attempts = resources.length === 0 ? [] : await store.read((session) => rowsIn(session, 'attempts', 'token', resources.map(tokenOf)))
  const bound = new Set(attempts.filter(({ outcome }) => outcome === 'bound').map(({ token }) => token))
  const distinct = new Map(resources.map((one) => [`${one.resource.kind} ${one.resource.immutableId}`, one]))
  return [...distinct.values()].filter((one) => !bound.has(tokenOf(one))).map((head) => ({ why: 'no-ref', head, members: [head] }))
}

/** Writes nothing. */
export const findUntracked = async (
  context: EngineContext,
  { backend, provider }: SweepWork,
  listing: Listing,
  classified: readonly Classified[],
  signal: AbortSignal,
): Promise<Untracked> => {
  const now = listing.startedAt
  const foreign = classified.flatMap(({ verdict, group: { members } }): Candidate[] => {
    const [why, head] = [untrackedReasons[verdict.reason], members[0]]
    return why && head?.existence === 'exists' ? [{ why, head, members }] : []
  })
  const all = [...foreign, ...(await withoutRef(context, listing))]
    .map((one) => ({ ...one, deadline: lastDeadline(one.head, now) ?? Number.MAX_SAFE_INTEGER }))
    .toSorted((a, b) => a.deadline - b.deadline)
  const targetOf = ({ head: { resource } }: Candidate): string => resourceKey(backend.provider, resource.location, resource.nativeId)
  const viewOf = (one: (typeof all)[number]): UntrackedView => {
    const { resource, name, tags, labels } = one.head
    return {
      target: targetOf(one),
      kind: resource.kind,
      name: redact(name),
      why: one.why,
      isDirect: isDirect(labels ?? {}),
      installation: tags.installation && redact(tags.installation),
      owner: labels?.['owner'] === undefined ? null : redact(labels['owner']),
      expiredAt: isoOrNull(one.deadline < now ? one.deadline : null),
    }
  }
  // A removed backend is dropped when it has drained, and nothing would resolve its findings afterwards.
  const overdue = backend.deleted_at === null ? all.filter(({ members }) => isOverdue(members, now)) : []
  const lookUp = priceLookup(context, signal)
  const findings: Untracked['findings'] = []
  for (const one of overdue.slice(0, most)) {
    const { resource, choice } = one.head
    const isPriced = resource.kind === provider.ownerKind || choice !== undefined
    const price = isPriced ? await lookUp(backend, { location: resource.location, choice: { ...choice } }, now) : null
    findings.push({ view: viewOf(one), head: one.head, price: price === 'failed' ? null : price })
  }
  const { error } = listing.unreferenced
  const report = { count: all.length, resources: all.slice(0, most).map(viewOf), error: error && redact(error) }
  return { report, overdue: new Set(overdue.map(targetOf)), findings }
}

/** An incomplete listing resolves nothing (I5). */
export const recordUntracked = async (tx: Tx, sweep: SweepContext, { report, overdue, findings }: Untracked): Promise<void> => {
  const { project, name: backend } = sweep.work.backend
  const scope = sweep.scope as ScopeId
  for (const { view, head, price } of findings)
    await reportFinding(tx, {
      code: 'untracked',
      project,
      scope,
      target: { type: 'resource', id: view.target, name: view.name },
      message: untrackedMessage(view, price),
      evidence: { why: view.why, installation: view.installation, price, members: [memberSnapshot(head)] },
      fingerprint: `${head.resource.immutableId} ${view.why}`,
      sweep: { ...unswept, backend, sweep_id: sweep.sweepId },
    })
  if (report.error !== null) return
  const open = await tx.db
    .selectFrom('findings')
    .selectAll()
    .where('project', '=', project)
    .where('backend', '=', backend)
    .where('state', '=', 'open')
    .where('code', '=', 'untracked')
    .execute()
  const over = open.filter((row) => !overdue.has(row.target_id) && couldShow(sweep, row)).map((row) => row.target_id)
  await resolveAbout(tx, 'resource', over, 'untracked', { project, scope })
}
