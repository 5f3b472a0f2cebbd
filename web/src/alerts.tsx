/** Notices for what is failing or stopped, each with its cause and since when. */
import type { JSX } from 'preact'
import { capThreshold } from '../../src/model/cost.ts'
import type { FailingBackendView, StatusView, TroubleView } from '../../src/model/wire/index.ts'
import { LiftFreeze } from './action.tsx'
import { money } from './cost.tsx'
import { readable, sentence } from './format.ts'
import { link } from './route.ts'
import { Links, Notice, Time } from './ui.tsx'
import { untrackedCountText } from '../../src/model/sweep/untracked-text.ts'

const where = (scope: string): string => (scope === '*' ? 'everywhere' : `in ${scope}`)

const oldest = (rows: readonly { since?: string }[]): string | undefined => rows.flatMap(({ since }) => since ?? []).toSorted()[0]

const FailingAccount = ({ backends }: { backends: FailingBackendView[] }): JSX.Element => {
  const { error, work } = backends[0] as FailingBackendView
  const links = backends.map(({ project, backend }) => ({
    name: project === 'default' ? backend : `${project}/${backend}`,
    href: link('backends', project, backend),
  }))
  return (
    <Notice tone="bad">
      <span>
        <strong>
          The account of backend <Links to={links} /> {work === 'creates' ? 'refuses creates' : 'is failing'}.
        </strong>{' '}
        First failure: <Time at={oldest(backends)} />. {sentence(error.replace(/\.$/, ''))}.{' '}
        {work !== 'creates' && 'Lost machines and orphans go unnoticed until it can be read.'}
      </span>
    </Notice>
  )
}

const FailingRemovals = ({ troubles }: { troubles: TroubleView[] }): JSX.Element => {
  const links = troubles.slice(0, 3).map(({ name, removalID }) => ({ name, href: link('removals', removalID) }))
  const [latest] = troubles
  return (
    <Notice tone="bad">
      <span>
        <strong>
          Deletion of <Links to={links} more={troubles.length - links.length} /> is failing.
        </strong>{' '}
        First failure: <Time at={oldest(troubles)} />. {troubles.length > 1 && 'Latest error: '}
        {readable(latest?.error ?? 'No reason was recorded.')}
      </span>
    </Notice>
  )
}

/** Everything that keeps deletions from happening. */
export const Blocks = ({ failingBackends, stops, freezes, troubles, expiryPaused }: StatusView): JSX.Element => (
  <>
    {[...Map.groupBy(failingBackends, ({ scope, project, backend, work }) => `${work} ${scope ?? `${project}/${backend}`}`).values()].map(
      (backends) => (
        <FailingAccount backends={backends} />
      ),
    )}
    {stops.map(({ scope, why, since }) => (
      <Notice tone="bad">
        <span>
          <strong>Removals were stopped {where(scope)}</strong> <Time at={since} />: {readable(why)}. Run{' '}
          <code>leasehold admin installation</code>.
        </span>
      </Notice>
    ))}
    {freezes.map((freeze) => (
      <Notice key={freeze.scope} tone="warn">
        <span>
          <strong>
            {freeze.createdBy} froze deletions {where(freeze.scope)}
          </strong>{' '}
          <Time at={freeze.createdAt} />: {freeze.reason}
        </span>
        <LiftFreeze freeze={freeze} />
      </Notice>
    ))}
    {troubles.length > 0 && <FailingRemovals troubles={troubles} />}
    {expiryPaused && <Notice tone="warn">Expiry is paused: {expiryPaused}</Notice>}
  </>
)

export const NotCounted = ({ untracked, notCounted }: Pick<StatusView, 'untracked' | 'notCounted'>): JSX.Element => (
  <>
    {notCounted && <Notice tone="warn">Not counted: {readable(notCounted)}.</Notice>}
    {Boolean(untracked) && (
      <p class="muted">
        Not counted: {untrackedCountText(untracked ?? 0)}. <code>leasehold sweep --dry-run</code> lists them.
      </p>
    )}
  </>
)

export const Warnings = ({ caps, notificationTroubles, applicationTroubles }: StatusView): JSX.Element => (
  <>
    {caps
      .filter((cap) => capThreshold(cap) > 0)
      .map(({ project, spent, amount, currency }) => (
        <Notice tone="warn">
          Project {project} has spent {money(spent, currency)} of its monthly cap of {money(amount, currency)}.
          {spent >= amount && ' New leases are refused.'}
        </Notice>
      ))}
    {applicationTroubles.map(({ application, message }) => (
      <Notice tone="warn">
        Application <a href={link('applications', application)}>{application}</a> is failing: {message}
      </Notice>
    ))}
    {notificationTroubles.map(({ target, message }) => (
      <Notice tone="warn">{sentence(`notifications to ${target}: ${message}`)}</Notice>
    ))}
  </>
)
