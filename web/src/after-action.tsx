/** The coordinator's forecast for the state after an action, for the action's dialog. */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ExplanationView } from '../../src/model/wire/index.ts'
import { at, call, withQuery, type Query } from './api.ts'
import { readable, sentence } from './format.ts'

const refreshMs = 3000

/** Null: there is no answer. */
type Answer = ExplanationView | null

const ask = (subject: string, query: Query, signal: AbortSignal): Promise<Answer> =>
  call<{ explanation: ExplanationView }>('GET', withQuery(at`/explain/${subject}`, query), undefined, signal).then(
    ({ explanation }) => explanation,
    () => null,
  )

/** Only the first answer reads the provider, and so knows of keep labels. It stays until the records give another forecast. */
const follow = async (subject: string, action: Query, show: (answer: Answer) => void, signal: AbortSignal): Promise<void> => {
  const fromRecords = (): Promise<Answer> =>
    ask(subject, { ...action, recordsOnly: 'true' }, AbortSignal.any([signal, AbortSignal.timeout(3 * refreshMs)]))
  let shown = await fromRecords()
  show((await ask(subject, action, signal)) ?? shown)
  while (!signal.aborted) {
    await new Promise((resolve) => setTimeout(resolve, refreshMs))
    const current = await fromRecords()
    if (current?.forecast?.brief !== shown?.forecast?.brief) show(current)
    shown = current
  }
}

export const AfterAction = ({ subject, action }: { subject: string; action: Query }): JSX.Element => {
  const [answer, setAnswer] = useState<Answer | undefined>(undefined)
  useEffect(() => {
    const closed = new AbortController()
    void follow(subject, action, (next) => closed.signal.aborted || setAnswer(next), closed.signal)
    return () => closed.abort()
  }, [subject])
  if (answer === undefined) return <>Checking what follows. Deletion may be immediate.</>
  if (!answer?.forecast?.summary.length) return <>There is no forecast. Deletion may be immediate.</>
  const blocks = answer.heldBack.filter(({ kind }) => kind !== undefined).map(({ what }) => readable(what))
  return (
    <>
      {[...answer.forecast.summary, answer.files ?? []].flat().map(sentence).join(' ')}
      {blocks.length > 0 && ` Blocked by: ${blocks.join('; ')}.`}
    </>
  )
}
