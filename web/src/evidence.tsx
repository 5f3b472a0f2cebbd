/** Why something will or will not be deleted, what happened to it, and the receipt of its deletion. */
import type { JSX } from 'preact'
import type { ReceiptRemovalView, ReceiptView } from '../../src/model/wire/audit.ts'
import type { EventView, ExplanationNodeView, ExplanationView, HoldView } from '../../src/model/wire/index.ts'
import { AddHold, Discard, LiftHold } from './action.tsx'
import { at, useData, withQuery, type Loaded } from './api.ts'
import { eventText, readable, sentence } from './format.ts'
import { link } from './route.ts'
import { Card, Command, Empty, Fields, Load, Notice, Table, Time } from './ui.tsx'

const Facts = ({ nodes }: { nodes: ExplanationNodeView[] }): JSX.Element => (
  <ul class="facts">
    {nodes.map(({ fact, source, at: time, children }) => (
      <li>
        {sentence(fact)}{' '}
        <small class="muted">
          {source}
          {time && ', '}
          {time && <Time at={time} />}
        </small>
        {children.length > 0 && <Facts nodes={children} />}
      </li>
    ))}
  </ul>
)

const Explanation = ({
  explanation: { tree, heldBack, forecast, files, verdict, reason },
}: {
  explanation: ExplanationView
}): JSX.Element => {
  const evidence = tree.children.filter(({ source }) => source !== 'event')
  const finding = tree.fact.replace(`${verdict} (${reason}): `, '')
  const [result, ...details] = [...(forecast?.summary ?? []), ...(files ? [files] : []), finding]
  const plan = forecast?.ends.flatMap(({ blockedBy }) => blockedBy).find(({ kind }) => kind === 'approval')?.id
  return (
    <>
      <div class="body">
        <p class="verdict">{sentence(result)}</p>
        {details.map((text) => (
          <p>{sentence(text)}</p>
        ))}
        {heldBack.map(({ what, until }) => (
          <Notice tone="busy">
            <span>
              Blocks deletion: {readable(what)}
              {until && ', which ends '}
              {until && <Time at={until} />}
            </span>
          </Notice>
        ))}
        {plan && <a href={link('plans', plan)}>Open the plan</a>}
        {forecast?.next.map(({ command, text }) =>
          command === null ? <p>{sentence(text)}</p> : <Command line={command} purpose={text} />,
        )}
      </div>
      <details>
        <summary>Evidence</summary>
        <div class="body">
          <Facts nodes={evidence} />
        </div>
      </details>
    </>
  )
}

type Explained = Loaded<{ explanation: ExplanationView }>

export const useExplanation = (subject: string | null): Explained => useData(subject === null ? null : at`/explain/${subject}`)

export const Why = ({ explained }: { explained: Explained }): JSX.Element => (
  <Card title="Will it be deleted, and why?">
    {explained.error?.code === 'not_found' ? (
      <Empty>{sentence(explained.error.message)}</Empty>
    ) : (
      <Load from={explained}>{(data) => <Explanation {...data} />}</Load>
    )}
  </Card>
)

/** Offers to lift the holds on this target, its lease or its resources, or else to hold what Leasehold could delete, and to discard what is kept. */
export const KeepButtons = ({
  type,
  id,
  name,
  explained,
}: {
  type: HoldView['targetType']
  id: string
  name?: string
  explained: Explained
}): JSX.Element | null => {
  const blocking = new Set(explained.data?.explanation.heldBack.map(({ holdID }) => holdID))
  // A hold on a project or an account covers more than this page shows.
  const isOwn = ({ id: holdID, targetID, targetType }: HoldView): boolean =>
    targetID === id || (blocking.has(holdID) && targetType !== 'project' && targetType !== 'scope')
  const holds = useData<{ holds: HoldView[] }>('/holds').data?.holds.filter(isOwn)
  const verdict = explained.error?.code === 'not_found' ? 'gone' : explained.data?.explanation.verdict
  // A retained box is deleted with Stop, and the coordinator refuses to discard it.
  const isKept = (verdict === 'held' || verdict === 'protected') && explained.data?.explanation.reason !== 'held.retained'
  // A hold must not wait for the explanation, and the coordinator checks the role.
  const isOrphan = type === 'resource' && ['orphan', 'protected', undefined].includes(verdict) && !id.startsWith('swarm/')
  if (!holds) return null
  if (holds.length > 0)
    return (
      <>
        {holds.map((hold) => (
          <LiftHold key={hold.id} hold={hold} />
        ))}
      </>
    )
  return (
    <>
      {verdict !== 'gone' && verdict !== 'foreign' && (
        <AddHold type={type} id={id} name={name ?? explained.data?.explanation.name} isOrphan={isOrphan} />
      )}
      {isKept && <Discard key={explained.data?.explanation.tree.fact} id={id} />}
    </>
  )
}

const shown = 50

export const Timeline = ({ target }: { target: string }): JSX.Element => (
  <Card title="Timeline" aside={<a href={withQuery(link('events'), { target })}>All events</a>}>
    <Load from={useData<{ events: EventView[] }>(withQuery('/events', { target, before: 'newest', limit: shown }))}>
      {({ events }) =>
        events.length === 0 ? (
          <Empty>No events are stored for this. Events expire after the time in the setting eventsTtlSeconds.</Empty>
        ) : (
          <ol class="timeline">
            {events.map(({ id, seq, level, actor, at: time, ...event }) => (
              <li key={id} class={level}>
                <a href={link('events', String(seq))}>{eventText(event)}</a>
                <small class="muted">
                  <Time at={time} /> by {actor}
                </small>
              </li>
            ))}
          </ol>
        )
      }
    </Load>
  </Card>
)

const Deletion = ({ removal }: { removal: ReceiptRemovalView }): JSX.Element => {
  const approval = removal.found?.planApproval
  const proofOf = (id: string): ReceiptRemovalView['proofs'][number] | undefined =>
    removal.proofs.find(({ resource }) => resource.immutableID === id)
  return (
    <>
      <Fields
        of={{
          Outcome: removal.result,
          Summary: sentence(removal.summary),
          Cause: sentence(removal.causeText),
          'Ordered by': removal.reason === undefined ? removal.orderedBy : `${removal.orderedBy}: ${removal.reason}`,
          'Lease owner': removal.leaseOwner,
          'Approved by': approval && `${approval.approvedBy}: ${approval.reason ?? 'no reason'}`,
          Verified: removal.goneAt && <Time at={removal.goneAt} />,
          // A prune has no page of its own.
          Removal: removal.provider === 'swarm' ? removal.removalID : <a href={link('removals', removal.removalID)}>{removal.removalID}</a>,
        }}
      />
      <Table
        rows={removal.resources}
        columns={{
          Resource: ({ kind, nativeID }) => `${kind} ${nativeID}`,
          'Proof of absence': ({ immutableID }) => readable(proofOf(immutableID)?.proof ?? '') || null,
          'Audit chain': ({ immutableID }) => proofOf(immutableID)?.record.chain,
        }}
        empty={<></>}
      />
    </>
  )
}

/** Shows nothing until a deletion has been ordered. */
export const Receipt = ({ subject }: { subject: string }): JSX.Element | null => {
  const loaded = useData<{ receipt: ReceiptView }>(at`/receipts/${subject}`)
  if (loaded.error ? loaded.error.code === 'not_found' : !loaded.data?.receipt.removals.length) return null
  return (
    <Card title="Receipt">
      <Load from={loaded}>
        {({ receipt: { removals, discards = [] } }) => [
          ...discards.map(({ by, reason }) => <Fields of={{ 'Discarded by': `${by}: ${reason}` }} />),
          ...removals.map((removal) => <Deletion removal={removal} />),
        ]}
      </Load>
    </Card>
  )
}
