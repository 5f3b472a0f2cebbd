import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { call, secret, sessionEnded, setSecret, useData, type ApiError } from '../api.ts'
import { lastWarning } from '../dialog.tsx'
import { sentence } from '../format.ts'
import { finishOidc, startOidc } from '../oidc.ts'
import { replace, route } from '../route.ts'
import { createStore } from '../store.ts'
import { Command, Notice } from '../ui.tsx'

const destinationKey = 'leasehold.destination'

const signOutProblem = createStore<string | null>(null)

/** The browser forgets the session even if the coordinator cannot revoke it. */
export const signOut = async (): Promise<void> => {
  const problem = await call('DELETE', '/session', undefined, AbortSignal.timeout(5000)).then(
    () => null,
    (error: unknown) => (secret.get() === null ? null : (error as ApiError).message),
  )
  signOutProblem.set(problem)
  setSecret(null)
}

/** Any other address is kept, so that a link from a notification leads on after sign-in. */
export const SignIn = (): JSX.Element => {
  const [error, setError] = useState<string | null>(null)
  const problem = signOutProblem.use()
  const isRevoked = sessionEnded.use()
  const { code } = route.use().query
  const issuers = useData<{ issuers: { name: string; label: string }[] }>('/oidc/issuers').data?.issuers ?? []
  const fail = (failure: unknown): void => setError((failure as ApiError).message)
  const enter = (session: { secret: string }): void => {
    signOutProblem.set(null)
    setSecret(session.secret)
    if (route.get().parts[0] === 'sign-in') replace(sessionStorage.getItem(destinationKey) ?? '#/')
    sessionStorage.removeItem(destinationKey)
  }
  const start = (token: string): void => void call<{ secret: string }>('POST', '/session', { secret: token }).then(enter, fail)
  const changeSession = async (session: { secret: string }): Promise<void> => {
    await signOut()
    const unrevoked = signOutProblem.get()
    enter(session)
    if (unrevoked) lastWarning.set(`The previous session was not revoked, and stays valid for up to 12 hours. ${sentence(unrevoked)}`)
  }
  const keepSession = (): void => {
    replace('#/')
    lastWarning.set('This sign-in link has expired or was already used, so you are still signed in as before.')
  }
  useEffect(() => void finishOidc()?.then(enter, fail), [])
  useEffect(() => {
    document.title = 'Sign in · Leasehold'
    if (route.get().parts[0] !== 'sign-in') sessionStorage.setItem(destinationKey, location.hash || '#/')
    if (!code) return
    replace('#/sign-in')
    // A link works once, so reopening it must not end the session that it began.
    if (secret.get() === null) start(code)
    else void call<{ secret: string }>('POST', '/session', { secret: code }).then(changeSession, keepSession)
  }, [code])
  const submit = (event: JSX.TargetedSubmitEvent<HTMLFormElement>): void => {
    event.preventDefault()
    start((new FormData(event.currentTarget).get('token') as string).trim())
  }
  return (
    <main class="sign-in">
      <form class="card body" onSubmit={submit}>
        <h1 class="brand">Leasehold</h1>
        {problem && (
          <Notice tone="warn">
            This browser has forgotten the session, but it was not revoked, and stays valid for up to 12 hours. {sentence(problem)}
          </Notice>
        )}
        {isRevoked && <Notice tone="warn">Your session has expired or was revoked. Sign in again.</Notice>}
        {error && <Notice tone="bad">{sentence(error)}</Notice>}
        {issuers.map(({ name, label }) => (
          <button type="button" class="solid" onClick={() => void startOidc(name).catch(fail)}>
            Sign in with {label}
          </button>
        ))}
        <p>{issuers.length > 0 ? 'Or run' : 'To sign in, run'} this command. It opens a link that works once.</p>
        <Command line="leasehold dashboard" />
        <label>
          Or paste a token
          <input name="token" type="password" required autocomplete="off" placeholder="lhx_…" />
        </label>
        <button type="submit" class={issuers.length > 0 ? undefined : 'solid'}>
          Sign in
        </button>
      </form>
    </main>
  )
}
