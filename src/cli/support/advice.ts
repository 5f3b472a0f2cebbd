/** Where only a flag selected direct mode, a suggested command needs that flag too, or it would go to the coordinator. */
import { stepText, type Step } from '../../model/explain/next-step.ts'
import type { ExplanationView } from '../../model/wire/index.ts'

const flagOf = (name: string): string => (name === 'cleanup' ? '--url none' : '--direct')

const directStep = (step: Step): Step => {
  const [program, name = ''] = step.command?.split(' ') ?? []
  return program === 'leasehold' ? { ...step, command: `${step.command} ${flagOf(name)}` } : step
}

export const withDirectSteps = (view: ExplanationView): ExplanationView => {
  const { forecast, tree, at } = view
  if (forecast === undefined) return view
  const next = forecast.next.map(directStep)
  const others = tree.children.filter(({ source }) => source !== 'next')
  const nodes = next.map((step) => ({ fact: stepText(step), source: 'next', at, children: [] }))
  return { ...view, forecast: { ...forecast, next }, tree: { ...tree, children: [...others, ...nodes] } }
}

const names =
  'run|warmup|ssh|cp|logs|kill|stop|status|list|heartbeat|extend|hold|freeze|explain|receipt|discard|doctor|cleanup|backend|admin removals'
/** The flag belongs before the box's command, and before a second program. */
const quoted = String.raw`(?<=")leasehold (?:${names})\b[^"\n]*?(?="| -- | && )`
/** Without quotes, a command ends with its clause, or with the placeholder of its reason. */
const unquoted = String.raw`(?<=[ (])leasehold (?:${names}) [^"\n]*?(?:TEXT(?: --direct)?|(?=[;,)]|  |$))`
const suggestion = new RegExp(`${quoted}|${unquoted}`, 'gm')

/** For the commands in a message. */
export const adviseDirect = (text: string): string =>
  text.replaceAll(suggestion, (command) =>
    /--(direct|url)\b/.test(command) ? command : `${command} ${flagOf(command.split(' ')[1] ?? '')}`,
  )
