/** An explanation as text: the result, the reason and one next step; with --verbose also the other steps and the evidence. */
import { stepLine } from '../../model/explain/next-step.ts'
import type { ExplanationNodeView, ExplanationView } from '../../model/wire/index.ts'
import type { Cli } from '../support/cli.ts'
import { labelled, printable, readableTimes } from './text.ts'

const evidenceRows = (node: ExplanationNodeView, indent: string): ExplanationNodeView[] => [
  { ...node, fact: `${indent}${node.fact}` },
  ...node.children.flatMap((child) => evidenceRows(child, `${indent}  `)),
]

const mostBlockers = 3

export const explanationText = (cli: Pick<Cli, 'fields' | 'table'>, view: ExplanationView, verbose: boolean): string => {
  const { key, subject, verdict, reason, forecast, tree, heldBack, change, at } = view
  const sentences = forecast?.summary ?? []
  const next = forecast?.next ?? view.next ?? []
  const blockers = heldBack.map(({ what, until }) => (until === null ? what : `${what} until ${until}`))
  const more = verbose ? 0 : blockers.splice(mostBlockers).length
  const why = `${view.why} [${reason ?? verdict}]`
  // The steps for an orphan's label are alternatives, so all of them are shown.
  const steps = verbose || reason === 'protected.keep' || reason === 'protected.expiry' ? next : next.slice(0, 1)
  const fields = [
    ...labelled('Result:', sentences.slice(0, 1)),
    ...labelled('Then:', sentences.slice(1)),
    ...labelled('Files:', view.files === undefined ? [] : [view.files]),
    ...labelled(sentences.length > 0 ? 'Reason:' : 'Status:', [why]),
    ...labelled('Blocked by:', more > 0 ? [...blockers, `and ${more} more`] : blockers),
    ...labelled('Next:', next.length === 0 ? [change] : steps.map(stepLine)),
    ...labelled('Evidence:', verbose ? [] : [`leasehold explain ${key} --verbose`]),
  ]
  const answer = `${printable(subject)}\n${cli.fields(fields.map(([label, text]) => [label, readableTimes(text, Date.parse(at))]))}`
  if (!verbose) return answer
  return `${answer}\n${cli.table<ExplanationNodeView>(
    [
      { title: 'TIME', cell: (node) => node.at },
      { title: 'SOURCE', cell: (node) => node.source },
      { title: 'EVIDENCE', cell: (node) => node.fact },
    ],
    evidenceRows(tree, ''),
  )}`
}
