import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { call, setSecret, type ApiError } from '../api.ts'
import { sentence } from '../format.ts'
import { replace, route } from '../route.ts'
import { Command, Notice } from '../ui.tsx'

const destinationKey = 'leasehold.destination'

/** Any other address is kept, so that a link from a notification leads on after sign-in. */
export const SignIn = (): JSX.Element => {
  const [error, setError] = useState<string | null>(null)
  const { code } = route.use().query
  const start = (secret: string): void =>
    void call<{ secret: string }>('POST', '/session', { secret }).then(
      (session) => {
        setSecret(session.secret)
        if (route.get().parts[0] === 'sign-in') replace(sessionStorage.getItem(destinationKey) ?? '#/')
        sessionStorage.removeItem(destinationKey)
      },
      (failure: unknown) => setError((failure as ApiError).message),
    )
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
        <p>To sign in, run this command. It opens a link that works once.</p>
        <Command line="leasehold dashboard" />
        <label>
          Or paste a token
          <input name="token" type="password" required autocomplete="off" placeholder="lhx_…" />
        </label>
        {error && <Notice tone="bad">{sentence(error)}</Notice>}
        <button type="submit" class="solid">
          Sign in
        </button>
      </form>
    </main>
  )
}
