/** The frame of the dashboard: navigation, theme, the connection banner and the page for the address. */
import { render, type JSX } from 'preact'
import { useEffect } from 'preact/hooks'
import type { SessionView } from '../../src/model/wire/index.ts'
import { lastWarning } from './dialog.tsx'
import { followEvents, online, refresh, secret, useData, viewer } from './api.ts'
import { sentence } from './format.ts'
import { Application, Applications } from './pages/applications.tsx'
import { Backend, Backends, Sweep } from './pages/backends.tsx'
import { Event, Events } from './pages/events.tsx'
import { Finding, Removal, Resource } from './pages/finding.tsx'
import { Fleet, Fleets } from './pages/fleets.tsx'
import { Lease } from './pages/lease.tsx'
import { Leases } from './pages/leases.tsx'
import { Login } from './pages/login.tsx'
import { Machines } from './pages/machines.tsx'
import { Overview } from './pages/overview.tsx'
import { Plan } from './pages/plan.tsx'
import { Hold, Review } from './pages/review.tsx'
import { SignIn, signOut } from './pages/sign-in.tsx'
import { Usage } from './pages/usage.tsx'
import { link, route } from './route.ts'
import { createStore } from './store.ts'
import { Load, NotFound, Notice, outdated } from './ui.tsx'

/** Each section has its first path segments, and the path of its icon. */
const sections: [name: string, segments: string[], icon: string][] = [
  ['Overview', [''], 'M4 4h6v8H4zM14 4h6v4h-6zM14 12h6v8h-6zM4 16h6v4H4z'],
  ['Machines', ['machines'], 'M7 7h10v10H7zM10 3v4M14 3v4M10 17v4M14 17v4M3 10h4M3 14h4M17 10h4M17 14h4'],
  ['Leases', ['leases'], 'M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18zM12 7v5l3 2'],
  ['Usage', ['usage'], 'M5 20v-8M12 20V4M19 20V9'],
  ['Review', ['review', 'findings', 'plans', 'holds', 'removals', 'resources'], 'M5 21V4h13l-3 4.500 3 4.500H5'],
  ['Backends', ['backends', 'sweeps'], 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.010M8 17h.010'],
  ['Fleets', ['fleets'], 'M12 3l9 5-9 5-9-5zM3 12.500l9 5 9-5M3 16.500l9 5 9-5'],
  ['Applications', ['applications'], 'M12 3l8 4.500v9L12 21l-8-4.500v-9zM4 7.500l8 4.500 8-4.500M12 12v9'],
  ['Events', ['events'], 'M3 12h4l3-7 4 14 3-7h4'],
]

/** By first segment and the number of segments after it. */
const pages: Record<string, (first: string, second: string) => JSX.Element> = {
  '/0': () => <Overview />,
  'machines/0': () => <Machines />,
  'usage/0': () => <Usage />,
  'leases/0': () => <Leases />,
  'leases/1': (id) => <Lease id={id} />,
  'login/1': (request) => <Login request={request} />,
  'review/0': () => <Review />,
  'findings/1': (id) => <Finding id={id} />,
  'plans/1': (id) => <Plan id={id} />,
  'holds/1': (id) => <Hold id={id} />,
  'removals/1': (id) => <Removal id={id} />,
  'resources/1': (id) => <Resource id={id} />,
  'backends/0': () => <Backends />,
  'backends/2': (project, name) => <Backend project={project} name={name} />,
  'sweeps/1': (id) => <Sweep id={id} />,
  'fleets/0': () => <Fleets />,
  'fleets/2': (project, name) => <Fleet project={project} name={name} />,
  'applications/0': () => <Applications />,
  'applications/1': (name) => <Application name={name} />,
  'events/0': () => <Events />,
  'events/1': (seq) => <Event seq={Number(seq)} />,
}

const themeKey = 'leasehold.theme'
const prefersDark = matchMedia('(prefers-color-scheme: dark)').matches
const theme = createStore(localStorage.getItem(themeKey) ?? (prefersDark ? 'dark' : 'light'))
document.documentElement.dataset['theme'] = theme.get()

const ThemeButton = (): JSX.Element => {
  const other = theme.use() === 'dark' ? 'light' : 'dark'
  const change = (): void => {
    localStorage.setItem(themeKey, other)
    document.documentElement.dataset['theme'] = other
    theme.set(other)
  }
  return (
    <button type="button" class="quiet" onClick={change}>
      {sentence(other)} theme
    </button>
  )
}

const Banner = (): JSX.Element | null => {
  const [isOnline, since] = [online.use(), outdated.use()]
  if (isOnline && since === null) return null
  return (
    <div class="banner">
      <Notice tone="bad">
        {!isOnline && 'The connection to the coordinator is lost. '}
        {since === null
          ? 'This page may be out of date.'
          : `This page is out of date: it was last refreshed at ${new Date(since).toLocaleString()}.`}{' '}
        Reconnecting…
      </Notice>
    </div>
  )
}

const Frame = (): JSX.Element => {
  const { parts } = route.use()
  const [segment = '', ...rest] = parts
  const loaded = useData<{ session: SessionView }>(viewer.use() ? null : '/session')
  const [who, warning] = [viewer.use(), lastWarning.use()]
  useEffect(() => loaded.data && viewer.set(loaded.data.session), [loaded.data])
  useEffect(() => {
    const stop = new AbortController()
    void followEvents(stop.signal)
    addEventListener('visibilitychange', () => document.hidden || refresh(), { signal: stop.signal })
    return () => stop.abort()
  }, [])
  useEffect(() => {
    scrollTo(0, 0)
    return () => lastWarning.set(null)
  }, [link(...parts)])
  const page = pages[`${segment}/${rest.length}`]?.(rest[0] ?? '', rest[1] ?? '') ?? <NotFound what="page" />
  return (
    <div class="frame">
      <aside>
        <a class="brand" href="#/">
          Leasehold
        </a>
        <nav aria-label="Sections">
          {sections.map(([name, segments, icon]) => (
            <a href={link(segments[0] ?? '')} aria-current={segments.includes(segment) ? 'page' : undefined}>
              <svg viewBox="0 0 24 24" aria-hidden="true">
                <path d={icon} />
              </svg>
              {name}
            </a>
          ))}
        </nav>
        <div class="who">
          {who && (
            <p>
              <strong>{who.name}</strong> {who.role}, {who.project ?? 'all projects'}
            </p>
          )}
          <ThemeButton />
          <button type="button" class="quiet" onClick={() => void signOut()}>
            Sign out
          </button>
        </div>
      </aside>
      <div>
        <Banner />
        <main key={link(...parts)}>
          {warning && (
            <Notice tone="warn">
              {sentence(warning)}
              <button type="button" class="quiet" onClick={() => lastWarning.set(null)}>
                Dismiss
              </button>
            </Notice>
          )}
          {who ? page : <Load from={loaded}>{() => null}</Load>}
        </main>
      </div>
    </div>
  )
}

const App = (): JSX.Element => {
  const [{ parts }, current] = [route.use(), secret.use()]
  return parts[0] === 'sign-in' || current === null ? <SignIn /> : <Frame key={current} />
}

render(<App />, document.body)
