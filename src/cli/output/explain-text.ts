/** An explanation as text: the result, the reason and the next commands; with --verbose also the evidence. */
import { stepLine, stepText } from '../../model/explain/next-step.ts'
import type { ExplanationNodeView, ExplanationView } from '../../model/wire/index.ts'
import type { Cli } from '../support/cli.ts'
import { labelled, printable, readableTimes } from './text.ts'

/** The sources of the nodes that carry the short answer. */
const isAnswer = ({ source }: ExplanationNodeView): boolean => source === 'result' || source === 'then' || source === 'next'

const evidenceRows = (node: ExplanationNodeView, indent: string): ExplanationNodeView[] => [
  { ...node, fact: `${indent}${node.fact}` },
  ...node.children.filter((child) => !isAnswer(child)).flatMap((child) => evidenceRows(child, `${indent}  `)),
]

const mostBlockers = 3

/** @param suggest completes a suggested command */
export const explanationText = (
  cli: Pick<Cli, 'fields' | 'table'>,
  view: ExplanationView,
  verbose: boolean,
  suggest = (command: string): string => command,
): string => {
  const { key, subject, verdict, reason, forecast, tree, heldBack, change, at } = view
  const factsFrom = (source: string): string[] => tree.children.filter((node) => node.source === source).map((node) => node.fact)
  // An older coordinator sends its answer only in the tree.
  const sentences = forecast?.summary ?? [...factsFrom('result'), ...factsFrom('then')]
  const next = forecast?.next.map(({ command, text }) => stepText({ command: command && suggest(command), text })) ?? factsFrom('next')
  const blockers = heldBack.map(({ what, until }) => (until === null ? what : `${what} until ${until}`))
  const more = verbose ? 0 : blockers.splice(mostBlockers).length
  const codes = `${verdict}${reason === null ? '' : ` (${reason})`}: `
  const why = tree.fact.startsWith(codes) ? `${tree.fact.slice(codes.length)} [${reason ?? verdict}]` : tree.fact
  const fields = [
    ...labelled('Result:', sentences.slice(0, 1)),
    ...labelled('Then:', sentences.slice(1)),
    ...labelled(sentences.length > 0 ? 'Reason:' : 'Status:', [why]),
    ...labelled('Blocked by:', more > 0 ? [...blockers, `and ${more} more`] : blockers),
    ...labelled('Next:', next.map(stepLine)),
    ...labelled('Changes with:', verbose || next.length === 0 ? [change] : []),
    ...labelled('Evidence:', verbose ? [] : [suggest(`leasehold explain ${key} --verbose`)]),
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
