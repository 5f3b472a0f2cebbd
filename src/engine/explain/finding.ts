/** Explains a finding by its sweep verdict, or else by its own message, together with the records of its owner. */
import type { ExplanationNode, Blocker } from '../../model/explain/index.ts'
import { withNotes, type Cause, type Outlook } from '../../model/explain/forecast.ts'
import { advice, holdStep, step, type Step } from '../../model/explain/next-step.ts'
import { approvalOutlook, outlooks } from '../../model/explain/sweep-outlook.ts'
import { identitiesOf } from '../../model/removal/record.ts'
import { isOpenRemoval, isOverRemoval } from '../../model/removal/state.ts'
import { counted } from '../../lib/counted.ts'
import { iso } from '../../lib/iso-time.ts'
import { findingCodes, type FindingCode } from '../../model/codes.ts'
import { lostAccountStep } from '../../model/explain/outside-changes.ts'
import { needsManualReview } from '../../model/reports/disposition.ts'
import { keepsRestarting, restartsText, type Restarts } from '../../model/sweep/restarts.ts'
import { readEvidence, resourcesOf } from '../../model/findings/evidence.ts'
import type { FindingRow } from '../../store/findings.ts'
import { hasGuessedProject, newerFindings } from '../../store/newer.ts'
import type { Session } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { concludeOwner } from './conclude.ts'
import { concludeRemoval, deleted } from './conclude-removal.ts'
import { comingSweeps } from './coming-sweeps.ts'
import { blocksOfAttempt, checkAccount, loadScene, orphanPostponed, withBackstopOf, type Scene } from './scene.ts'
import { explainStatus, providerOfTarget, statusesOf, subjectsOf } from './verdicts.ts'
import { withMembers } from './member.ts'
import { loadOwner } from './owner.ts'
import { ownerNodes } from './owner-tree.ts'
import { inventoryNodes, settingsNode } from './coverage.ts'
import { conclusionNode, node, type Conclusion, type Explained } from './types.ts'
import { vanishedText } from '../../model/status/plan.ts'
import { explainUndeclared } from './undeclared.ts'

const stuckRemovals = step('admin removals list --stuck', 'review the resource and the error')
const chooseDatabase = step('admin installation', 'choose the primary database, with adopt or fork')
const checkSwarm = (text: string): Step => step('swarm explain RELEASE', text)

/** For findings without a sweep verdict: the verdict of each code, and the steps that resolve it. */
const meanings: Record<FindingCode, { verdict: string; next: readonly Step[] }> = {
  contradiction: { verdict: 'contradiction', next: outlooks.contradiction.next },
  'retained-overdue': { verdict: 'held', next: [step('stop LEASE', 'delete the box')] },
  kept: {
    verdict: 'held',
    next: [advice('Lift the sign that keeps the box.'), step('discard LEASE --reason TEXT', 'or delete it anyway')],
  },
  'kept-overdue': { verdict: 'held', next: [advice('Lift the hold, freeze or sign that keeps the box.')] },
  'host-idle': {
    verdict: 'held',
    next: [step('admin hosts release HOST', 'release the host'), step('hold add HOST --reason TEXT', 'or keep it')],
  },
  'backstop-due': { verdict: 'held', next: [advice('Copy any data that you need, unless the backstop is postponed in time.')] },
  'expiry-paused': { verdict: 'held', next: [advice("Correct the database's clock. If it is right, restart the coordinator.")] },
  'backstop-lost': { verdict: 'tracked', next: [advice('Restore the backstop, or keep a coordinator running until the lease ends.')] },
  orphan: { verdict: 'orphan', next: [advice('To keep the resource, add a hold or a keep label.')] },
  undeclared: {
    verdict: 'orphan',
    next: [advice('To keep the release, declare it again or add a hold.'), checkSwarm('see when it is pruned')],
  },
  'prune-unfinished': { verdict: 'orphan', next: [checkSwarm('see what blocks the prune')] },
  'bad-signature': { verdict: 'contradiction', next: [advice('Restore the record, or remove it with "docker config rm".')] },
  'malformed-ref': { verdict: 'foreign', next: outlooks.foreign.next },
  untracked: { verdict: 'foreign', next: [advice("Ask the resource's owner whether another installation still uses or retains it.")] },
  stuck: { verdict: 'inFlight', next: [advice('Wait until the create finishes or fails.')] },
  protected: { verdict: 'protected', next: [advice('To allow deletion, remove the protection.')] },
  'left-behind': { verdict: 'protected', next: [step('explain RESOURCE', 'list the remaining resources, then delete them manually')] },
  'not-seen': { verdict: 'missing', next: [step('sweep', 'check again now')] },
  missing: { verdict: 'missing', next: [advice('No action is needed: the lease failed with resource_missing.')] },
  'scope-stranded': { verdict: 'unseen', next: [advice('Restore credentials that can access the account.'), checkAccount] },
  'swarm-stranded': { verdict: 'unseen', next: [advice('Add an entry to "swarms" that reaches this Swarm, or restart with --abandon.')] },
  'denied-kind': { verdict: 'unseen', next: [advice('Grant the missing permission.'), checkAccount] },
  'counts-implausible': {
    verdict: 'unseen',
    next: [step('sweep', 'list the account again'), step('sweep --override BACKEND --reason TEXT', 'or accept the counts once')],
  },
  'fleet-kept': {
    verdict: 'held',
    next: [advice("Lift the signs on the fleet's boxes."), step('discard BOX --reason TEXT', 'or delete each anyway')],
  },
  'fleet-held': {
    verdict: 'held',
    next: [step('fleet scale NAME --resume', 'resume the fleet without waiting for a trial box that works')],
  },
  'plan-waiting': { verdict: 'held', next: [step('plans', 'review the plan, and approve it')] },
  elsewhere: { verdict: 'contradiction', next: [chooseDatabase] },
  rewound: { verdict: 'contradiction', next: [chooseDatabase] },
  'unexplained-absence': {
    verdict: 'held',
    next: [step('admin removals list --stuck', 'review the missing resources, then acknowledge them')],
  },
  'removal-stuck': { verdict: 'held', next: [stuckRemovals] },
  'removal-needs-person': { verdict: 'held', next: [stuckRemovals] },
}

const textOf = (value: unknown): string => (typeof value === 'string' ? value : JSON.stringify(value))

const evidenceNodes = (row: FindingRow): ExplanationNode[] =>
  Object.entries(readEvidence(row))
    .filter(([key]) => !['verdict', 'judgedAt', 'members', 'token', 'why', 'error', 'isRetagged', 'cells'].includes(key))
    .map(([key, value]) => {
      const factNode = (text: string): ExplanationNode => node('finding', row.last_seen_at, text)
      if (!Array.isArray(value)) return factNode(`${key}: ${textOf(value)}`)
      return node(
        'finding',
        row.last_seen_at,
        `${key}: ${value.length}`,
        value.map((one) => factNode(textOf(one))),
      )
    })

const sightings = (row: FindingRow): ExplanationNode =>
  node('finding', row.last_seen_at, `Finding ${row.id} (${row.code}) seen ${counted(row.times_seen, 'time')} (latest)`, [
    node('finding', row.first_seen_at, 'First seen'),
    row.sweep_id === null ? null : node('finding', row.last_seen_at, `Fingerprint ${row.fingerprint.slice(0, 12)}`),
    row.reported_at === null ? null : node('finding', row.reported_at, 'Last reported as an event'),
    row.resolved_at === null ? null : node('finding', row.resolved_at, 'Resolved'),
  ])

const subjectText = (row: FindingRow): string =>
  `${row.target_type === 'resource' ? '' : `finding ${row.id} (${row.code}) on `}${row.target_type === 'instance' ? 'box record' : row.target_type} ${row.target_id}${row.target_name === row.target_id ? '' : ` (${row.target_name})`}`

const absenceNode = (row: FindingRow): ExplanationNode | null =>
  row.code !== 'not-seen' || row.standing_since === null
    ? null
    : node('listing', row.standing_since, 'First missing from a complete sweep', [
        node('listing', row.last_complete_at, `Missing from ${row.complete_sightings} consecutive complete sweeps (latest)`),
      ])

/** The codes that can lead to a removal. Other findings are over once resolved, whatever happens to the resource. */
const ofRemovals: readonly string[] = ['orphan', 'protected', 'left-behind'] satisfies FindingCode[]

/** An orphan that ended without Leasehold, as by its backstop. What it left has findings of its own. */
const concludeVanished = (row: FindingRow, { owner }: Scene, goneAt: number): Conclusion => {
  const left = owner.findings.filter(({ code, attempt_id: id }) => ofRemovals.includes(code) && id === row.attempt_id)
  const next = left.map(({ target_id: target }) => step(`explain ${target}`, 'check what it left'))
  const notes = left.map(({ target_id: target, id }) => `It left ${target}, which is finding ${id}.`)
  return {
    verdict: 'gone',
    reason: null,
    text: `The resource ${vanishedText(goneAt)}.`,
    heldBack: [],
    outlook: { standing: 'deleted', notes, next },
  }
}

/** A clone has the tags of an attempt whose records and removal say nothing about it. */
const isUnrecorded = (row: FindingRow, owner: Scene['owner'] | undefined): boolean => {
  const [leader] = resourcesOf(row)
  const recorded = [
    ...(owner?.attempts ?? []).map((one) => one.immutable_id),
    ...(owner?.removals ?? []).flatMap(identitiesOf).map((one) => one.immutableId),
  ]
  return row.code === 'contradiction' && leader?.immutableId !== undefined && !recorded.includes(leader.immutableId)
}

const wasResolvedByPerson = (row: FindingRow): boolean => row.reviewed_by !== null && row.dismissed_at === null

const unlisted = (row: FindingRow): Conclusion => {
  const text = `The resource is gone, or no longer has the tags in question: a complete sweep at ${iso(row.resolved_at ?? 0)} did not report it.`
  return { verdict: 'ended', reason: null, text, heldBack: [], outlook: { standing: 'no-effect', headline: text, next: [] } }
}

const concludeResolved = (row: FindingRow, scene: Scene | undefined): Conclusion => {
  const owner = scene?.owner
  const open = owner?.removals.findLast((one) => one.attempt_id === row.attempt_id && isOpenRemoval(one.state))
  if (scene && open && ofRemovals.includes(row.code)) return concludeRemoval(scene, open)
  const { goneAt } = readEvidence(row)
  const wasCalled = owner?.removals.some((one) => one.attempt_id === row.attempt_id && (one.started_at ?? 0) >= row.first_seen_at)
  if (scene && goneAt !== undefined && !wasCalled) return concludeVanished(row, scene, goneAt)
  if (isUnrecorded(row, owner) && !wasResolvedByPerson(row)) return unlisted(row)
  const gone = owner?.removals.some((one) => one.state === 'gone' && one.attempt_id === row.attempt_id) === true
  return gone
    ? {
        verdict: 'gone',
        reason: null,
        text: 'The resource was deleted, and the deletion was verified.',
        heldBack: [],
        outlook: deleted(row.id, null),
      }
    : {
        verdict: 'ended',
        reason: null,
        text: `Resolved: ${row.message}`,
        heldBack: [],
        outlook: { standing: 'no-effect', next: [] },
      }
}

const recordedElsewhere = ({ target_id: target }: FindingRow): Conclusion => ({
  verdict: 'held',
  reason: 'held.other-project',
  text: "Newer than the restored backup. Another project has its record, but it may be this project's, and its backstop still runs.",
  heldBack: [],
  outlook: { standing: 'needs-review', next: [holdStep(target, 'keep it')] },
})

/** Reports a dismissal, or offers one for a contradiction. A dismissal does not change whether the resource is deleted. */
const withReview = (row: FindingRow, outlook: Outlook | undefined): Outlook | undefined => {
  if (row.state !== 'open') return outlook
  if (row.dismissed_at === null)
    return outlook?.next === outlooks.contradiction.next && row.code !== 'orphan'
      ? {
          ...outlook,
          next: [...outlook.next, step(`findings dismiss ${row.id} --reason TEXT`, 'or keep the resource and hide the finding')],
        }
      : outlook
  const dismissal = `${row.reviewed_by} dismissed finding ${row.id} at ${iso(row.dismissed_at)}: ${row.review_reason}`
  return withNotes(
    row.code === 'contradiction' ? { ...outlook, standing: 'reported-only', next: outlooks.foreign.next } : (outlook ?? { next: [] }),
    dismissal,
  )
}

const explanationOf = (
  row: FindingRow,
  rest: Pick<Explained, 'tree' | 'heldBack' | 'next' | 'outlook' | 'verdict' | 'reason'>,
): Explained => ({
  ...rest,
  outlook: withReview(row, rest.outlook),
  type: row.target_type === 'resource' ? 'resource' : 'finding',
  project: row.project,
  subject: subjectText(row),
  name: row.target_name,
})

const outlookOf = (row: FindingRow, next: readonly Step[], now: number): Outlook | undefined => {
  const { plan, command, freesItself } = readEvidence(row)
  if (row.code === 'scope-stranded' && command !== undefined)
    return { standing: 'no-effect', next: [lostAccountStep(command), checkAccount] }
  if (row.code === 'plan-waiting' && freesItself)
    return { causes: [{ condition: 'its-turn', dueAt: now }], next: [step(`plans ${plan}`, 'see when')] }
  if (row.code === 'plan-waiting' && plan !== undefined) return approvalOutlook(plan, now)
  if (row.code === 'contradiction') return outlooks.contradiction
  if (row.code === 'not-seen') return { causes: [{ condition: 'machine-missing', dueAt: now }], next }
  return needsManualReview.has(row.code) ? { standing: 'no-effect', notes: ['It needs manual review.'], next } : undefined
}

/** No sweep deletes an orphan whose ownership tags were changed. */
const retaggedOutlook = ({ message }: FindingRow): Outlook => withNotes(outlooks.contradiction, `Cause: ${message}.`)

const withRestarts = (outlook: Outlook | undefined, restarts: Restarts | undefined): Outlook | undefined => {
  if (!outlook || !keepsRestarting(restarts)) return outlook
  const fix = advice('Exclude the resource from the tool that changes it, or delete it at the provider.')
  const next = outlook.next.map((one) => (one.holds ? { ...one, text: 'or keep the resource' } : one))
  return { ...outlook, headline: restartsText(restarts), next: [fix, ...next] }
}

const fromRow = (row: FindingRow, rest: readonly ExplanationNode[], stops: readonly Blocker[], now: number): Explained => {
  const { verdict, next } = meanings[row.code as FindingCode] ?? { verdict: 'unknown', next: [step('findings', 'review the finding')] }
  const text = `${row.message} (${findingCodes[row.code as FindingCode] ?? row.code})`
  const tree = conclusionNode({ verdict, reason: null, text }, row.last_seen_at, [...evidenceNodes(row), absenceNode(row), ...rest])
  const limits = row.code === 'plan-waiting' ? [{ what: "the plan's missing approval", until: null }] : []
  return explanationOf(row, { tree, heldBack: [...stops, ...limits], next, outlook: outlookOf(row, next, now), verdict, reason: null })
}

/** A conflict about a box that is in use can end by itself, such as when its tags become readable again. */
const withOwnEnds = (explained: Explained, row: FindingRow, scene: Scene | undefined): Explained => {
  const state = scene?.owner.instance?.state
  const own = scene && row.code === 'contradiction' && (state === 'idle' || state === 'busy') ? concludeOwner(scene).outlook : undefined
  if (!own || !explained.outlook) return explained
  const causes = own.causes?.length
    ? [{ condition: 'conflict-ends', dueAt: Math.min(...own.causes.map(({ dueAt }) => dueAt)) } as const]
    : []
  return { ...explained, outlook: { ...explained.outlook, causes, blocks: own.blocks ?? [], backstop: own.backstop } }
}

const isRetry = ({ condition }: Cause): boolean => condition === 'retry-succeeds'

/** A finding that a removal opened has that removal's outlook. */
const withRemoval = (explained: Explained, row: FindingRow, scene: Scene | undefined): Explained => {
  const { removal: id } = readEvidence(row)
  const removal = scene?.owner.removals.find((one) => one.id === id && !isOverRemoval(one.state))
  if (!scene || !removal) return explained
  const { heldBack, outlook } = concludeRemoval(scene, removal)
  if (row.code !== 'contradiction' || !outlook?.causes?.some(isRetry)) return { ...explained, heldBack, outlook }
  // A later error, such as a failed read, has replaced the conflict in the removal's record.
  const causes = outlook.causes.map((cause): Cause => (isRetry(cause) ? { ...cause, condition: 'conflict-ends' } : cause))
  return { ...explained, heldBack, outlook: { ...outlook, causes } }
}

export const explainFinding = async (session: Session, context: EngineContext, row: FindingRow, now: number): Promise<Explained> => {
  const evidence = readEvidence(row)
  const ref = row.ref ?? ((evidence.removal ?? evidence.instance) === undefined ? undefined : evidence.ref)
  const owner = ref === undefined ? undefined : await loadOwner(session, ref, now)
  const mine = owner?.project === row.project ? owner : undefined
  const scene = mine && (await loadScene(session, context, mine, now))
  const rest = mine ? ownerNodes({ ...mine, findings: mine.findings.filter((one) => one.id !== row.id) }) : []
  const pruned =
    row.code === 'undeclared' ? await explainUndeclared(session, context, fromRow(row, [sightings(row)], [], now), row, now) : null
  if (pruned) return pruned
  if (row.state === 'resolved') {
    const isElsewhere = owner && !mine && (await newerFindings(session)).some((one) => one.ref === ref && hasGuessedProject(one))
    const end = isElsewhere ? recordedElsewhere(row) : concludeResolved(row, scene)
    const tree = conclusionNode(end, row.resolved_at ?? row.last_seen_at, [sightings(row), ...rest])
    return explanationOf(row, { ...end, tree })
  }
  const [attempts, members] = [mine?.attempts ?? [], resourcesOf(row)]
  const attempt = attempts.find((one) => one.id === row.attempt_id)
  const stops = scene ? blocksOfAttempt(scene, attempt ?? attempts.at(-1), members.length > 0 ? members : undefined) : []
  const provider = row.target_type === 'resource' ? providerOfTarget(row.target_id) : ''
  const around = [
    sightings(row),
    ...(await inventoryNodes(session, row)),
    ...(provider === '' ? [] : [settingsNode(provider, context.sweepSettings(provider), now)]),
    ...rest,
  ]
  const [status] = await statusesOf(session, context, await subjectsOf(session, [row]), now)
  if (!status) return withRemoval(withOwnEnds(fromRow(row, around, stops, now), row, scene), row, scene)
  const explained = explainStatus(
    status,
    subjectText(row),
    now,
    scene ? { stops, ...(await comingSweeps(session, scene, row, status)) } : {},
  )
  const { verdict } = status
  const verdictTree = withMembers(explained.tree, members, attempts)
  const removal = mine?.removals.find((one) => one.id === status.removal?.id)
  // A clone only has the tags of the attempt that is being deleted.
  const isOwn =
    verdict.kind === 'orphan' || verdict.kind === 'protected' || members.some((one) => one.immutableId === attempt?.immutable_id)
  if (scene && removal && isOwn) {
    const conclusion = concludeRemoval(scene, removal)
    const tree = conclusionNode(conclusion, now, [verdictTree, ...around])
    const { outlook } = conclusion
    const next = verdict.discardKeys && verdict.guessedLabels && explained.outlook?.next
    return explanationOf(row, { ...conclusion, tree, ...(outlook && next && { reason: verdict.reason, outlook: { ...outlook, next } }) })
  }
  const kept = verdict.reason === 'protected.keep' && mine?.lease?.keep === 1 ? ` Lease ${mine.lease.id} was created with --keep.` : ''
  const tree = {
    ...verdictTree,
    fact: `${verdictTree.fact}${kept}`,
    why: `${verdictTree.why}${kept}`,
    children: [...verdictTree.children, ...around],
  }
  const outlook =
    evidence.isRetagged && verdict.kind === 'orphan' ? retaggedOutlook(row) : withRestarts(explained.outlook, evidence.restarts)
  const answer = explanationOf(row, { ...explained, tree, outlook, verdict: verdict.kind, reason: verdict.reason })
  const hasMachine = scene && (isOwn || verdict.kind === 'inFlight') && members.some(({ kind }) => kind === scene.provider?.ownerKind)
  const isNewer = verdict.reason === 'protected.newer-than-backup'
  const isPostponed = orphanPostponed(attempt, verdict)
  const orphan = verdict.kind === 'orphan' || isNewer ? row.target_id : undefined
  return hasMachine
    ? withBackstopOf(scene, answer, {
        attempt: attempt ?? (isOwn ? undefined : attempts.at(-1)),
        isPostponed,
        seenAt: row.last_seen_at,
        orphan,
      })
    : answer
}
