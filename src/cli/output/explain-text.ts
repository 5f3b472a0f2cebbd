/** An explanation as text: the result, the reason and the next commands; with --verbose also the evidence. */
import { stepLine } from '../../model/explain/next-step.ts'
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

export const explanationText = (cli: Pick<Cli, 'fields' | 'table'>, view: ExplanationView, verbose: boolean): string => {
  const { key, subject, tree, heldBack, change, at } = view
  const factsFrom = (source: string): string[] => tree.children.filter((node) => node.source === source).map((node) => node.fact)
  const [result, next] = [factsFrom('result'), factsFrom('next')]
  const blockers = heldBack.map(({ what, until }) => (until === null ? what : `${what} until ${until}`))
  const more = verbose ? 0 : blockers.splice(mostBlockers).length
  const note = change.replace(/^nothing(?: here)?[:;] /, '')
  const fields = [
    ...labelled('Result:', result),
    ...labelled('Then:', factsFrom('then')),
    ...labelled(result.length > 0 ? 'Reason:' : 'Status:', [
      tree.fact.replace(/^([\w-]+)(?: \(([^)]+)\))?: (.*)$/s, (_, verdict, code, text) => `${text} [${code ?? verdict}]`),
    ]),
    ...labelled('Blocked by:', more > 0 ? [...blockers, `and ${more} more`] : blockers),
    ...labelled('Next:', next.map(stepLine)),
    ...labelled(note === change ? 'Changes with:' : 'Note:', verbose || next.length === 0 ? [note] : []),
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
