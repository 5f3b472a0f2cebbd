/** Plans as text: each planned deletion with its proof. */
import { counted } from '../../lib/counted.ts'
import { shortPlanId } from '../../model/sweep/limits.ts'
import type { PlanView } from '../../model/wire/index.ts'
import type { Cli } from '../support/cli.ts'
import { printable, relative } from './text.ts'
import { noProject } from '../../model/sweep/plans.ts'

const isOutdated = ({ state, warning }: PlanView): boolean => state === 'dropped' && warning !== undefined

const nextStep = (plan: PlanView): string => {
  if (plan.status?.code === 'empty') return 'Check a target: leasehold explain TARGET'
  if (plan.project === noProject && plan.state === 'waiting')
    return `Approve: leasehold swarm apply --approve ${shortPlanId(plan.id)} --reason TEXT   (resources that change before then are skipped)`
  if (plan.project === noProject) return 'Check a target: leasehold swarm explain TARGET'
  const some = plan.removals.length > 1 ? '\nTo approve only some entries, add --only TARGET...' : ''
  switch (plan.state) {
    case 'waiting':
      return `Approve: leasehold plans approve ${shortPlanId(plan.id)} --reason TEXT   (needs approve or delete mode; resources that change before then are skipped)${some}`
    case 'approved':
      return 'The next sweep starts these deletions. To start now: leasehold sweep'
    case 'begun':
      return 'Check a target: leasehold receipt TARGET'
    case 'dropped':
      return 'Check a target: leasehold explain TARGET'
  }
}

export const describePlan = (cli: Cli, plan: PlanView): string => {
  const now = cli.io.now()
  const head = `${plan.id}\n${plan.status?.text ?? plan.state}: ${counted(plan.removals.length, 'removal')} ${plan.project === noProject ? 'by prune' : `on backend ${plan.project}/${plan.backend}`} (${printable(plan.scope)}), out of ${plan.oursInScope} managed groups in that scope\n`
  const made = `created by ${printable(plan.madeByName ?? plan.madeBy)} ${relative(plan.madeAt, now)}${plan.why === null ? '' : `: ${printable(plan.why)}`}\n`
  const approval =
    plan.approvedBy === null
      ? ''
      : `approved by ${printable(plan.approvedBy)} ${relative(plan.approvedAt, now)}${plan.approvalReason ? `: ${printable(plan.approvalReason)}` : ''}\n`
  const each = plan.removals.map((one) => {
    const what = [one.status?.text, one.status?.why].filter(Boolean).join(', ')
    const seen = `${one.rule}; seen ${one.timesSeen}x, first ${relative(one.firstSeenAt, now)}`
    const cancellation = one.lastCancelled === plan.lastCancelled ? undefined : one.lastCancelled
    const proof = [cancellation ?? [], one.backstop ?? [], one.why ?? [], one.proof]
      .flat()
      .map((fact) => `      ${printable(fact)}\n`)
      .join('')
    return `  ${printable(one.target)}  ${printable(one.name)}  ${seen}${what === '' ? '' : `  [${printable(what)}]`}\n${proof}`
  })
  const cancelled = plan.lastCancelled === undefined ? '' : `${printable(plan.lastCancelled)}\n`
  const outdated = isOutdated(plan) ? `${printable(plan.warning ?? '')}\n` : ''
  return `${head}${outdated}${made}${cancelled}${approval}${each.join('')}${nextStep(plan)}\n`
}
