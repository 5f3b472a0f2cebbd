/** Applies exactly the plan that it has shown. */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ApplicationPlanView, DiffView, PlanEntryView } from '../../../src/model/wire/swarm.ts'
import { Action } from '../dialog.tsx'
import { ApiError, at, call, type Loaded } from '../api.ts'
import { sentence } from '../format.ts'
import { Badge, Load, Notice, Table, type Columns } from '../ui.tsx'

export const Changes = ({ diff }: { diff: DiffView | ApplicationPlanView }): JSX.Element => {
  const rows = (diff.releases ?? []).flatMap(({ entries }) => entries).filter(({ action }) => action !== 'unchanged')
  const columns: Columns<PlanEntryView> = {
    Object: ({ kind, name }) => `${kind} ${name}`,
    Action: ({ action, restarts }) => (
      <>
        <Badge text={action === 'delete' ? 'undeclared' : action} />
        {restarts && <small class="muted">restarts its tasks</small>}
      </>
    ),
    Changes: ({ changes, why }) => (
      <>
        {why}
        {changes.map(({ field, from, to }) => (
          <p class="diff">
            {field} {from !== null && <del>− {from}</del>} {to !== null && <ins>+ {to}</ins>}
          </p>
        ))}
      </>
    ),
  }
  return <Table rows={rows} columns={columns} empty={<pre>{diff.text}</pre>} />
}

const makePlan = async (application: string, signal: AbortSignal): Promise<ApplicationPlanView> => {
  const {
    plans: [answer],
  } = await call<{ plans: { plan?: ApplicationPlanView; error?: string }[] }>('POST', '/prune/plans', { application }, signal)
  if (!answer?.plan) throw new ApiError('failed', answer?.error ?? `${application} could not be planned`)
  return answer.plan
}

interface PreviewProps {
  name: string
  plan: Loaded<ApplicationPlanView>
  setPlan: (plan: Loaded<ApplicationPlanView>) => void
}

/** Plans once each time that the dialog opens, so the plan never changes under its reader. */
const Preview = ({ name, plan, setPlan }: PreviewProps): JSX.Element => {
  useEffect(() => {
    const closed = new AbortController()
    makePlan(name, closed.signal).then(
      (data) => setPlan({ data }),
      (error: unknown) => closed.signal.aborted || setPlan({ error: error as ApiError }),
    )
    return () => {
      closed.abort()
      setPlan({})
    }
  }, [name])
  return (
    <Load from={plan}>
      {(data) => (
        <>
          <p>
            The plan for commit <code>{data.commit.slice(0, 8)}</code>:
          </p>
          <Changes diff={data} />
          {data.releases
            .flatMap(({ notes }) => notes)
            .filter(({ code }) => code === 'warning')
            .map(({ text }) => (
              <Notice tone="warn">{sentence(text)}</Notice>
            ))}
          {data.orphaned.map((release) => (
            <p>Release {release} is no longer declared. It is deleted only if pruning is on.</p>
          ))}
          {data.refused.map((why) => (
            <Notice tone="bad">{sentence(why)}</Notice>
          ))}
        </>
      )}
    </Load>
  )
}

export const Apply = ({ name }: { name: string }): JSX.Element => {
  const [plan, setPlan] = useState<Loaded<ApplicationPlanView>>({})
  return (
    <Action
      label="Apply"
      role="operator, approver"
      effect="Applies exactly this plan, or nothing if git or the Swarm changes first."
      field={<Preview name={name} plan={plan} setPlan={setPlan} />}
      isBlocked={plan.data?.refused.length !== 0}
      send={async () => void (await call('POST', at`/prune/applications/${name}/apply`, { approve: plan.data?.hash ?? '' }))}
    />
  )
}
