/** Once the faults have ended and a sweep has run, every open finding that resolves itself must still have its cause in the ground truth. */
import type { FindingCode } from '../../../src/model/codes.ts'
import { findingResolutions } from '../../../src/model/findings/resolution.ts'
import type { World } from './end.ts'
import { ownerKind, type Thing } from './things.ts'

interface Finding {
  code: string
  target_type: string
  target_id: string
  ref: string | null
  message: string
  evidence: string
}

const newestSweep = `select json_extract(certificate, '$.startedAt') as at, certificate from sweeps order by at desc limit 1`
/** An end this close before a listing may not show in it yet. */
const marginMs = 20_000

/** @returns the report of a sweep that began after this call, if one has ended in time */
const sweepAgain = async ({ database, universe, now }: World): Promise<{ at: number; certificate: string } | undefined> => {
  const since = now()
  database.run('update cleanups set requested_at = ?1, due_at = ?1 where lock_owner is null', since)
  for (let leaps = 0; leaps < 20; leaps++) {
    await universe.leap(5_000)
    const [sweep] = database.rows<{ at: number; certificate: string }>(newestSweep)
    if (sweep && sweep.at >= since) return sweep
  }
  return undefined
}

const hasCause = ({ database, cloud }: World, sweep: { at: number; certificate: string }, finding: Finding): boolean => {
  const evidence = JSON.parse(finding.evidence)
  const any = (query: string, ...values: string[]): boolean => database.rows(query, ...values).length > 0
  const ref = finding.ref ?? evidence.ref ?? ''
  const isIn = (...states: string[]): boolean =>
    states.some((state) => any('select 1 from instances where ref = ? and state = ?', ref, state))
  const isInUse = ({ token }: Thing): boolean =>
    any("select 1 from attempts a join instances i on i.attempt_id = a.id where a.token = ? and i.state in ('idle', 'busy')", token ?? '')
  const isUntouched = (thing: Thing): boolean => thing.maker === 'ours' && thing.tags.installation === cloud.things[0]?.tags.installation
  const existing = cloud.things.filter(({ endsAt }) => endsAt === null || endsAt > sweep.at - marginMs)
  const named = (key: string): Thing[] => existing.filter(({ resource }) => key.endsWith(`/${resource.nativeId}`))
  const members = existing.filter(({ resource }) => finding.evidence.includes(`"immutableId":"${resource.immutableId}"`))
  const ofBox = existing.filter((thing) => thing.maker === 'ours' && thing.ref === ref)
  const hasMachine = ofBox.some(({ resource }) => resource.kind === ownerKind)
  switch (finding.code) {
    case 'stuck':
      return isIn('pending') || members.some((thing) => !isUntouched(thing) && !isInUse(thing))
    case 'contradiction':
      if (finding.target_type === 'instance') return isIn('pending')
      return [...named(finding.target_id), ...members].some((thing) => !isUntouched(thing) || !isInUse(thing))
    case 'orphan':
    case 'protected':
    case 'left-behind':
      return members.some((thing) => !isInUse(thing))
    case 'not-seen':
      return isIn('provisioning', 'idle', 'busy') && !ofBox.some((thing) => thing.resource.kind === ownerKind && cloud.exists(thing))
    case 'plan-waiting':
      return evidence.targets.some((key: string) => named(key).length > 0) && any("select 1 from plans where state = 'waiting'")
    case 'counts-implausible':
      return sweep.certificate.includes('"tripped"')
    case 'retained-overdue':
      return any("select 1 from instances where lease_id = ? and state <> 'terminated'", finding.target_id)
    case 'backstop-due':
    case 'backstop-lost':
      return hasMachine
    case 'kept':
    case 'kept-overdue':
    case 'removal-stuck':
    case 'removal-needs-person':
    case 'unexplained-absence':
      return any("select 1 from removals where ref = ? and state not in ('gone', 'closed')", ref)
    default:
      // A calm cloud denies nothing, and no world has a cause for the remaining codes.
      return false
  }
}

export const judgeFindings = async (world: World): Promise<void> => {
  const open = (): Finding[] =>
    world.database
      .rows<Finding>("select * from findings where state = 'open'")
      .filter(({ code }) => findingResolutions[code as FindingCode].by !== 'operator')
  if (open().length === 0) return
  // A kept machine is read once an hour, and only that read ends the warning about its backstop.
  if (open().some(({ code }) => code === 'backstop-due')) for (let leaps = 0; leaps < 7; leaps++) await world.universe.leap(600_000)
  const sweep = await sweepAgain(world)
  if (!sweep) return void world.watch.violations.push({ invariant: 'rest', what: 'a requested sweep did not run' })
  for (const finding of open().filter((one) => !hasCause(world, sweep, one)))
    world.watch.violations.push({ invariant: 'stale finding', what: `${finding.code} on ${finding.target_id}: ${finding.message}` })
}
