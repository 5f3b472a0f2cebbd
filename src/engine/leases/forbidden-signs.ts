/** In a project that does not allow retention, reports a sign at the provider while the lease is still active. */
import { redact } from '../../lib/redact.ts'
import { explicitKeepLabel } from '../../model/keeping/explicit-label.ts'
import { findSigns } from '../../model/keeping/rule.ts'
import { signText } from '../../model/keeping/signs.ts'
import { readEvidenceOf } from '../../model/findings/evidence.ts'
import type { ListedResource } from '../../providers/contract.ts'
import { listFindings } from '../../store/findings.ts'
import { findProject } from '../../store/projects.ts'
import type { EngineContext } from '../context.ts'
import { reportKeptFinding, resolveKept } from '../keeping/findings.ts'
import { readKeeping } from '../keeping/read.ts'
import { findGroup } from '../groups/subject.ts'
import { instanceTarget, leaseTarget } from '../record.ts'
import type { Checked } from './check-machine.ts'

/** A cheap filter for a listing. Signs on other members are reported when the lease ends. */
export const maySignify = ({ labels, protection, leavesBehind = [] }: ListedResource): boolean =>
  Boolean(protection) || leavesBehind.length > 0 || (labels !== null && explicitKeepLabel(labels) !== null)

/** @param refs of the listed machines that pass `maySignify` */
export const reportForbiddenSigns = async (
  context: EngineContext,
  { backend, provider }: Checked,
  refs: readonly string[],
  signal: AbortSignal,
): Promise<void> => {
  const { store } = context
  const { project } = backend
  if (provider.hasFixedLabels || (await store.read((session) => findProject(session, project)))?.allow_retain !== 0) return
  const open = await store.read((session) => listFindings(session, { project, state: 'open', codes: ['kept-overdue'], limit: 1000 }))
  const reported = open.flatMap((row) => readEvidenceOf('kept-overdue', row).leasedRef ?? [])
  for (const ref of new Set([...refs, ...reported])) {
    const group = await findGroup(context, ref, null)
    if (!group?.instance || group.removal || group.lease?.state !== 'active' || group.attempt.backend !== backend.name) continue
    const { instance, lease, attempt } = group
    const keeping = await readKeeping(context, group, signal)
    if ('error' in keeping) continue
    const by = redact(
      findSigns({ ...keeping, block: null })
        .map(signText)
        .join('; '),
    )
    const message = `${instance.name} of lease ${lease.id} (owner ${lease.owner_name ?? lease.owner}) will be kept past its lease by ${by}, although project ${project} does not allow retention`
    const about = { project, scope: attempt.scope, target: instanceTarget(instance), alsoTargets: [leaseTarget(lease)] }
    await store.write((tx) =>
      by === ''
        ? resolveKept(tx, [instance.id])
        : reportKeptFinding(tx, { ...about, code: 'kept-overdue', message, evidence: { ref, leasedRef: ref, by } }),
    )
  }
}
