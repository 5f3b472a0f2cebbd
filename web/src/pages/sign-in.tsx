import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { call, setSecret, useData, type ApiError } from '../api.ts'
import { sentence } from '../format.ts'
import { finishOidc, startOidc } from '../oidc.ts'
import { replace, route } from '../route.ts'
import { Command, Notice } from '../ui.tsx'

const destinationKey = 'leasehold.destination'

/** Any other address is kept, so that a link from a notification leads on after sign-in. */
export const SignIn = (): JSX.Element => {
  const [error, setError] = useState<string | null>(null)
  const { code } = route.use().query
  const issuers = useData<{ issuers: { name: string; label: string }[] }>('/oidc/issuers').data?.issuers ?? []
  const fail = (failure: unknown): void => setError((failure as ApiError).message)
  const enter = (session: { secret: string }): void => {
    setSecret(session.secret)
    if (route.get().parts[0] === 'sign-in') replace(sessionStorage.getItem(destinationKey) ?? '#/')
    sessionStorage.removeItem(destinationKey)
  }
  const start = (secret: string): void => void call<{ secret: string }>('POST', '/session', { secret }).then(enter, fail)
  useEffect(() => void finishOidc()?.then(enter, fail), [])
  useEffect(() => {
    document.title = 'Sign in · Leasehold'
    if (route.get().parts[0] !== 'sign-in') sessionStorage.setItem(destinationKey, location.hash || '#/')
    if (!code) return
    replace('#/sign-in')
    start(code)
  }, [code])
  const submit = (event: JSX.TargetedSubmitEvent<HTMLFormElement>): void => {
    event.preventDefault()
    start((new FormData(event.currentTarget).get('token') as string).trim())
  }
  return (
    <main class="sign-in">
      <form class="card body" onSubmit={submit}>
        <h1 class="brand">Leasehold</h1>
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
