/** A suggested command needs the flags with which the user chose the mode, the coordinator and the files, or it would go elsewhere. */
import { shellWord } from '../../lib/shell-variables.ts'
import type { Step } from '../../model/explain/next-step.ts'
import type { ExplanationView } from '../../model/wire/index.ts'

export interface AdviceFlags {
  /** Only a flag selected direct mode. */
  direct?: boolean | undefined
  url?: string | undefined
  data?: string | undefined
  config?: string | undefined
}

const inBothModes =
  'run|warmup|ssh|cp|logs|kill|tunnel|stop|status|list|machines|heartbeat|extend|hold|freeze|explain|receipt|discard|doctor|cleanup|backend|admin removals'
const withCoordinator = 'sweep|plans|findings|events|usage|fleet|project|token|notify|admin|swarm (?!validate)'
const names = `${inBothModes}|${withCoordinator}|serve|init --timer`

const flagsFor = (command: string, { direct, url, data, config }: AdviceFlags): string => {
  const hasMode = / --(direct|url)\b|^leasehold (serve|init|admin simulate)/.test(command)
  const values = { url: hasMode || direct || url === 'none' ? undefined : url, data, config }
  const words = Object.entries(values).flatMap(([name, value]) =>
    value && !command.includes(` --${name} `) ? ` --${name} ${shellWord(value)}` : [],
  )
  const needsDirect = direct && !hasMode && new RegExp(`^leasehold (${inBothModes})`).test(command)
  return `${needsDirect ? ' --direct' : ''}${words.join('')}`
}

export const withAdvisedSteps = (view: ExplanationView, flags: AdviceFlags): ExplanationView => {
  const { forecast } = view
  if (forecast === undefined) return view
  const advised = ({ command, text }: Step): Step => ({ command: command && command + flagsFor(command, flags), text })
  return { ...view, forecast: { ...forecast, next: forecast.next.map(advised) } }
}

/** The flags belong before the box's command, and before a second program. */
const quoted = String.raw`(?<=")leasehold (?:${names})\b[^"\n]*?(?="| -- | && )`
/** A table inside a longer text is advised twice. */
const added = String.raw`(?: --direct| --(?:url|data|config) (?:'[^'\n]*'|[^\s;,)]+))*`
/** Without quotes, a command ends with its clause, or with the placeholder of its reason. */
const unquoted = String.raw`(?<=[ (])leasehold (?:${names})\b[^"\n]*?(?:TEXT${added}|${added}(?=[;,)]|  |$))`
const suggestion = new RegExp(`${quoted}|${unquoted}`, 'gm')

/** For the commands in a message. */
export const advise = (text: string, flags: AdviceFlags): string =>
  text.replaceAll(suggestion, (command) => command + flagsFor(command, flags))
