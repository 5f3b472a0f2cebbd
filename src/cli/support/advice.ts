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

const suggestion =
  /"leasehold (run|ssh|cp|logs|kill|stop|status|list|heartbeat|extend|hold|freeze|explain|receipt|discard|doctor|cleanup|admin removals)\b([^"\n]*?)( -- [^"\n]*)?"/g

/** For the commands that a message quotes. */
export const adviseDirect = (text: string): string =>
  text.replaceAll(suggestion, (whole, command: string, words: string, rest?: string) =>
    /--(direct|url)\b/.test(words) ? whole : `"leasehold ${command}${words} ${flagOf(command)}${rest ?? ''}"`,
  )
