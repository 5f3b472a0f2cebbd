/** The coordinator's forecast for the state after an action, for the action's dialog. */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { type LiftOutcome, liftOutcomes, type LiftPreview } from '../../src/model/keeping/lift.ts'
import type { ExplanationView, HoldView } from '../../src/model/wire/index.ts'
import { at, call, useData, withQuery, type Query } from './api.ts'
import { count, readable, sentence } from './format.ts'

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

const outcomeTexts: Record<LiftOutcome, string> = {
  deleted: 'Deleted at once, unless a keep label protects it',
  orphaned: 'Orphaned, and left to sweeps and backstops again',
  blocked: 'Still blocked by another hold or freeze',
  'in-use': 'In use, and not deleted now',
}

/** @param more how many are not named */
export const namesText = (names: readonly string[], more: number): string =>
  [...names, ...(more > 0 ? [`${more.toLocaleString('en')} more`] : [])].join(', ')

const nameOf = ({ name, cloudID }: LiftPreview['machines'][number]): string => `${name} (${cloudID})`

/** The counts and first names of the machines under a wide hold or a freeze. */
export const AfterWideLift = ({ path }: { path: string }): JSX.Element => {
  const { data, error } = useData<LiftPreview>(path)
  if (!data) return <p>{error ? 'There is no preview.' : 'Checking what follows.'} Deletion may be immediate.</p>
  if (data.machines.length === 0) return <p>It covers no running machine.</p>
  return (
    <ul class="facts">
      {liftOutcomes
        .filter((outcome) => data.counts[outcome] > 0)
        .map((outcome) => {
          const names = data.machines.filter((machine) => machine.outcome === outcome).map(nameOf)
          return (
            <li key={outcome}>
              {outcomeTexts[outcome]}: <strong>{count(data.counts[outcome], 'machine')}</strong>
              {names.length > 0 && `: ${namesText(names, data.counts[outcome] - names.length)}`}
            </li>
          )
        })}
    </ul>
  )
}

/** The forecast for each machine under the hold of a lease, box or resource. A disk or a Swarm release has no machine of its own. */
export const AfterLift = ({ hold }: { hold: HoldView }): JSX.Element => {
  const { data, error } = useData<LiftPreview>(at`/holds/${hold.id}/machines`, 'once')
  const action = { afterLift: hold.id }
  if (!data) return <p>{error ? 'There is no forecast.' : 'Checking what follows.'} Deletion may be immediate.</p>
  const subjects = data.machines.map((machine) => ({ key: machine.key, name: nameOf(machine) }))
  return (
    <ul class="facts">
      {(subjects.length > 0 ? subjects : [{ key: hold.targetID, name: hold.targetName ?? hold.targetID }]).map(({ key, name }) => (
        <li key={key}>
          <strong>{name}:</strong> <AfterAction subject={key} action={action} />
        </li>
      ))}
    </ul>
  )
}
