/** What prune would do, does and did, for people. */
import { objectText } from '../../model/swarm/unit.ts'
import type { PruneItemView, PruneSweepView } from '../../swarm/wire.ts'
import { printable, relative } from '../output/text.ts'

const lines = (all: readonly string[]): string => all.map((line) => `${printable(line)}\n`).join('')

/** Replaces the name of a stage. Empty where the reason already says it. */
const stagePrefixes: Readonly<Partial<Record<PruneItemView['stage'], string>>> = {
  spared: 'not pruned: ',
  reported: '',
  quarantine: '',
  scaled: '',
}

const itemLines = ({ release, application, rule, stage, why, objects, volumes, notes }: PruneItemView): string[] => [
  `release ${release}${application === null ? '' : ` of application ${application}`}${rule === null ? '' : ` (${rule})`}: ${stagePrefixes[stage] ?? `${stage}: `}${why}`,
  ...objects.map((one) => `  - ${objectText(one)}${one.gone ? ' (gone)' : ''}`),
  ...volumes.map((name) => `  - volume ${name}, with its data${stage === 'retaining' ? '' : ', only where this stack created it'}`),
  ...notes.map((one) => `  . ${one}`),
]

const isHeldIndefinitely = ({ forecast }: PruneItemView): boolean =>
  forecast?.ends[0]?.blockedBy.some(({ kind, until }) => kind === 'hold' && until === null) ?? false

export const explainedText = (item: PruneItemView): string =>
  lines([
    ...itemLines(item),
    ...(item.forecast ? [`  ${item.forecast.summary.join(' ')}`] : []),
    ...item.proof.map((one) => `  because ${one}`),
    ...(['quarantine', 'waiting', 'begun', 'scaled', 'retaining'].includes(item.stage) && !isHeldIndefinitely(item)
      ? ['To protect it from deletion:', `leasehold hold add ${item.target} --reason TEXT`]
      : []),
    ...(item.removal === null ? [] : ['To see the audit trail:', `leasehold receipt ${item.removal}`]),
  ])

export const pruneSweepText = (sweep: PruneSweepView, nowMs: number): string => {
  const { swarm, clusterId, mode, sweptAt, why, items, plan, pruned, residual } = sweep
  // An open gate says nothing about the items, each of which may wait for its own reason.
  const state = why === 'open' && items.length === 0 ? 'nothing to delete' : why.replace(/^open\b(?:; )?/, '')
  return lines([
    `Prune on ${swarm === '' ? clusterId : `${swarm} (${clusterId})`}, last swept ${relative(sweptAt, nowMs)}${mode === 'delete' ? ' with --prune on' : ''}: ${state}`.trimEnd(),
    ...items.flatMap(itemLines).map((line) => `  ${line}`),
    ...(pruned.length === 0 ? [] : [`  pruned: ${pruned.join(', ')}`]),
    ...(residual.length === 0 ? [] : [`  pruned (residual): ${residual.join(', ')}`]),
    ...(plan === null ? [] : [`A plan needs approval: ${plan.why}`, 'To approve exactly this plan:', `${plan.command} --reason TEXT`]),
  ])
}
