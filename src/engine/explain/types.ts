/** The internal form of an explanation, and shared helpers. Times are in ms. */
import type { Contents } from '../../model/explain/forecast-text.ts'
import type { Outlook } from '../../model/explain/forecast.ts'
import type { Step } from '../../model/explain/next-step.ts'
import type { Explanation, ExplanationNode, Blocker } from '../../model/explain/index.ts'

export interface Explained extends Explanation {
  /** The kind of thing that the key resolved to. */
  type: string
  /** The name under which findings list it. */
  name?: string
  project: string | null
  /** A sweep verdict, `gone`, `unknown`, `ended`, or a value specific to the type, such as a sweep's outcome. */
  verdict: string
  /** The reason code of the verdict, if it has one. */
  reason: string | null
  /** The next steps of a subject without an outlook. */
  next?: readonly Step[]
  /** Default: `files`. */
  contents?: Contents
}

/** A conclusion drawn from the database records. */
export interface Conclusion {
  verdict: string
  reason: string | null
  text: string
  heldBack: readonly Blocker[]
  outlook?: Outlook | undefined
}

export const node = (
  source: string,
  at: number | null,
  fact: string,
  children: readonly (ExplanationNode | null)[] = [],
): ExplanationNode => ({
  fact,
  source,
  at,
  children: children.filter((child) => child !== null),
})

/** The root node, which states the verdict in the same format as a sweep. */
export const conclusionNode = (
  one: Pick<Conclusion, 'verdict' | 'reason' | 'text'>,
  at: number,
  children: readonly (ExplanationNode | null)[],
): ExplanationNode => ({
  ...node('verdict', at, `${one.verdict}${one.reason === null ? '' : ` (${one.reason})`}: ${one.text}`, children),
  why: one.text,
})
