/** The pages of a finding, a resource and a removal. */
import type { JSX } from 'preact'
import { findingCodes, type FindingCode } from '../../../src/model/codes.ts'
import { verdictReasons, type VerdictReason } from '../../../src/model/sweep/verdict-reasons.ts'
import type { FindingView, LeaseView } from '../../../src/model/wire/index.ts'
import type { RemovalView } from '../../../src/model/wire/removals.ts'
import { Discard, Dismiss, Resolve } from '../action.tsx'
import { at, useData } from '../api.ts'
import { ReleaseHold } from '../applications/cards.tsx'
import { Hourly } from '../cost.tsx'
import { KeepButtons, Receipt, Timeline, useExplanation, Why } from '../evidence.tsx'
import { count, messageOf, quoted, sentence, words } from '../format.ts'
import { link, linkOfTarget, releaseKey } from '../route.ts'
import { Badge, Card, Command, Fields, Json, LoadPage, Page, Table, Time, type Back } from '../ui.tsx'

const back: Back = ['#/review', 'Review']

const LeaseLink = ({ id }: { id: string }): JSX.Element => (
  <a href={link('leases', id)}>{useData<{ lease: LeaseView }>(at`/leases/${id}`, 'once').data?.lease.slug ?? id}</a>
)

const Details = ({ finding }: { finding: FindingView }): JSX.Element => {
  const { target, code, state, project, backend, quarantine, review } = finding
  const { type, id } = target
  const isMachine = type === 'resource' || type === 'instance' || type === 'lease'
  const { lease, plan = type === 'plan' ? id : null } = finding.evidence
  const explained = useExplanation(isMachine ? finding.id : null)
  // Whether a box can be held or discarded depends on the box, and not on a finding about it.
  const ofBox = useExplanation(isMachine && type !== 'resource' ? id : null)
  const closedAs = review?.action === 'dismiss' ? 'dismissed' : 'resolved'
  const address = linkOfTarget(target)
  const actions = state === 'open' && (
    <>
      {code !== 'plan-waiting' && <Dismiss finding={finding} />}
      {code !== 'plan-waiting' && <Resolve finding={finding} />}
      {isMachine && code !== 'untracked' && <KeepButtons type={type} id={id} explained={type === 'resource' ? explained : ofBox} />}
      {type === 'release' && <ReleaseHold target={releaseKey(id)} />}
      {typeof plan === 'string' && (
        <a class="button solid" href={link('plans', plan)}>
          Open the plan
        </a>
      )}
    </>
  )
  return (
    <Page
      title={target.name || id}
      badge={state === 'open' ? code : closedAs}
      back={back}
      lead={findingCodes[code as FindingCode]}
      actions={actions}
    >
      {isMachine && <Why explained={explained} />}
      <Card title="Finding">
        <Fields
          of={{
            Message: messageOf(finding),
            Subject: address ? <a href={address}>{id}</a> : id,
            Lease: typeof lease === 'string' && <LeaseLink id={lease} />,
            Backend: project && backend && <a href={link('backends', project, backend)}>{backend}</a>,
            Cost: ['orphan', 'protected', 'untracked'].includes(code) && <Hourly of={finding} />,
            'First seen': <Time at={finding.firstSeenAt} />,
            Seen: count(finding.timesSeen, 'time'),
            'End of quarantine': quarantine && <Time at={quarantine.eligibleAt} />,
            [sentence(closedAs)]: finding.resolvedAt && <Time at={finding.resolvedAt} />,
            'Reviewed by': review && `${review.by}: ${review.reason}`,
          }}
        />
        <Json title="Stored evidence" value={finding.evidence} />
      </Card>
      {isMachine && <Receipt subject={type === 'resource' && finding.ref !== null ? finding.id : id} />}
      <Timeline target={id} />
    </Page>
  )
}

export const Finding = ({ id }: { id: string }): JSX.Element => (
  <LoadPage back={back} from={useData<{ finding: FindingView }>(at`/findings/${id}`)}>
    {(data) => <Details {...data} />}
  </LoadPage>
)

export const Resource = ({ id }: { id: string }): JSX.Element => {
  const explained = useExplanation(id)
  const name = explained.data?.explanation.name
  return (
    <Page
      title={name ?? id}
      lead={name !== undefined && name !== id && id}
      back={back}
      actions={<KeepButtons type={id.includes('/') ? 'resource' : 'instance'} id={id} explained={explained} />}
    >
      <Why explained={explained} />
      {/* The receipts of a box that is in use are those of its orphans. */}
      {explained.data?.explanation.verdict !== 'tracked' && <Receipt subject={id} />}
      <Timeline target={id} />
    </Page>
  )
}

export const Removal = ({ id }: { id: string }): JSX.Element => (
  <LoadPage back={back} from={useData<{ removal: RemovalView }>(at`/removals/${id}`)}>
    {({ removal }) => (
      <Page
        title={`Removal of ${removal.name}`}
        badge={removal.status}
        back={back}
        lead={removal.state !== 'gone' && sentence(removal.nextStep)}
        actions={removal.heldBy !== null && <Discard id={id} />}
      >
        <Card title="Details">
          <Fields
            of={{
              Cause: verdictReasons[removal.cause as VerdictReason]?.text ?? sentence(words(removal.cause)),
              Lease: removal.leaseID && <a href={link('leases', removal.leaseID)}>{removal.leaseSlug ?? removal.leaseID}</a>,
              Ordered: <Time at={removal.openedAt} />,
              Problem: removal.reason && sentence(removal.reason),
              'Held by': removal.heldBy,
              'Next try': removal.retryAt && <Time at={removal.retryAt} />,
              Command: <Command line={`leasehold admin removals show ${quoted(id)}`} />,
            }}
          />
          <Table
            rows={removal.members}
            columns={{
              Kind: ({ kind }) => kind,
              Id: ({ nativeID }) => <code>{nativeID}</code>,
              State: ({ state }) => <Badge text={state} />,
            }}
            empty={<></>}
          />
        </Card>
        <Receipt subject={id} />
      </Page>
    )}
  </LoadPage>
)
