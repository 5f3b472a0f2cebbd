/** Sign-in with OIDC. The flow secret stays in this tab's session storage, so a response that was meant for another browser is useless here. */
import { ApiError, call } from './api.ts'
import { replace } from './route.ts'

const flowKey = 'leasehold.oidc'

// The provider redirects to this page. Its response is removed from the address and the history before the first render.
let response = new URLSearchParams(location.search).has('state') ? location.search : null
if (response !== null) replace(`${location.pathname}#/sign-in`)

export const startOidc = async (issuer: string): Promise<void> => {
  const { url, flow } = await call<{ url: string; flow: string }>('POST', '/oidc/start', { issuer })
  sessionStorage.setItem(flowKey, JSON.stringify({ issuer, flow }))
  location.assign(url)
}

/** Null unless the provider has just redirected here. */
export const finishOidc = (): Promise<{ secret: string }> | null => {
  if (response === null) return null
  const [query, started] = [response, sessionStorage.getItem(flowKey)]
  response = null
  sessionStorage.removeItem(flowKey)
  if (started === null)
    return Promise.reject(new ApiError('unauthorized', 'this sign-in was not started in this browser tab; sign in again'))
  return call('POST', '/oidc/session', { ...(JSON.parse(started) as object), query })
}
