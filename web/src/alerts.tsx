/** Notices for what is failing or stopped, each with its cause and since when. */
import type { JSX } from 'preact'
import { capThreshold } from '../../src/model/cost.ts'
import type { BackendView, FailingBackendView, FreezeView, StatusView, TroubleView, UnverifiedView } from '../../src/model/wire/index.ts'
import { LiftFreeze } from './action.tsx'
import { useData } from './api.ts'
import { money } from './cost.tsx'
import { count, readable, sentence } from './format.ts'
import { link } from './route.ts'
import { Links, Load, Notice, Time } from './ui.tsx'
import { untrackedCountText } from '../../src/model/sweep/untracked-text.ts'

const backendName = (project: string, name: string): string => (project === 'default' ? name : `${project}/${name}`)

const whereText = (scope: string, backends: readonly BackendView[] = []): string => {
  if (scope === '*') return 'everywhere'
  const names = backends.filter((one) => one.scope === scope).map(({ project, name }) => backendName(project, name))
  return names.length === 0 ? `in ${scope}` : `on ${names.length === 1 ? 'backend' : 'backends'} ${names.join(', ')}`
}

const oldest = (rows: readonly { since?: string }[]): string | undefined => rows.flatMap(({ since }) => since ?? []).toSorted()[0]

const FailingAccount = ({ backends }: { backends: FailingBackendView[] }): JSX.Element => {
  const { error, work } = backends[0] as FailingBackendView
  const links = backends.map(({ project, backend }) => ({
    name: backendName(project, backend),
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
export const Blocks = ({ failingBackends, stops, freezes, troubles, expiryPaused }: StatusView): JSX.Element => {
  const backends = useData<{ backends: BackendView[] }>(stops.length + freezes.length > 0 ? '/backends' : null).data?.backends
  const where = (scope: string): string => whereText(scope, backends)
  const all = useData<{ freezes: FreezeView[] }>(freezes.length > 0 ? '/freezes' : null).data?.freezes ?? freezes
  const overlapping = (own: string): string[] =>
    all.flatMap(({ scope }) => (scope !== own && (scope === '*' || own === '*') ? [where(scope)] : []))
  return (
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
          <LiftFreeze freeze={freeze} where={where(freeze.scope)} others={overlapping(freeze.scope)} />
        </Notice>
      ))}
      {troubles.length > 0 && <FailingRemovals troubles={troubles} />}
      {expiryPaused && <Notice tone="warn">Expiry is paused: {expiryPaused}</Notice>}
    </>
  )
}

interface Place {
  project: string
  backend: string
  scope: string | null
}

const within = (status: StatusView, place: Place): StatusView => {
  const covers = ({ scope }: { scope: string }): boolean => scope === '*' || scope === place.scope
  const isOwn = ({ project, backend }: Omit<Place, 'scope'>): boolean => project === place.project && backend === place.backend
  const { stops, freezes, failingBackends, troubles } = status
  return {
    ...status,
    stops: stops.filter(covers),
    freezes: freezes.filter(covers),
    failingBackends: failingBackends.filter(isOwn),
    troubles: troubles.filter(isOwn),
  }
}

/** The same notices as on the overview: those of one backend, or all. */
export const BlocksOf = ({ place }: { place?: Place }): JSX.Element => {
  const loaded = useData<{ status: StatusView }>('/status')
  if (!loaded.data && !loaded.error) return <></>
  return <Load from={loaded}>{({ status }) => <Blocks {...(place ? within(status, place) : status)} />}</Load>
}

/** The part of an answer from `/machines` that says what it leaves out. */
export interface LeftOut {
  untracked?: number
  unverified?: UnverifiedView[]
}

export const NotCounted = ({ untracked = 0, unverified = [] }: LeftOut): JSX.Element | null => {
  if (untracked + unverified.length === 0) return null
  const links = unverified
    .slice(0, 3)
    .map(({ target, findingID }) => ({ name: target.split('/').slice(2).join('/'), href: link('findings', findingID) }))
  return (
    <p class="muted">
      Not counted:{' '}
      {links.length > 0 && (
        <>
          {count(unverified.length, 'resource')} of unverified ownership (<Links to={links} more={unverified.length - links.length} />)
          {untracked > 0 && ', and '}
        </>
      )}
      {untracked > 0 && <a href="#/backends">{untrackedCountText(untracked)}</a>}.
    </p>
  )
}

export const Warnings = ({ caps, notCounted, notificationTroubles, applicationTroubles }: StatusView): JSX.Element => (
  <>
    {notCounted && <Notice tone="warn">Not counted: {readable(notCounted)}.</Notice>}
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
