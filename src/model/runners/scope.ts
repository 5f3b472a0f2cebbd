/** The enterprise, organisation or repository that runners belong to, and where its API is. */

export interface GitHubScope {
  /** Without a trailing slash. */
  url: string
  /** The root of the REST API. */
  api: string
  /** `enterprises/NAME`, `orgs/ORG` or `repos/OWNER/REPO`. */
  path: string
}

/** Null unless the text is the address of an enterprise, organisation or repository. Credentials go there, so only loopback may use plain HTTP. */
export const githubScope = (text: string): GitHubScope | null => {
  const url = URL.parse(text)
  if (url === null || url.href !== url.origin + url.pathname) return null
  if (url.protocol !== 'https:' && !(url.protocol === 'http:' && /^(?:127(?:\.\d+){3}|localhost|\[::1\])$/.test(url.hostname))) return null
  const [, name] = /^\/(?!enterprises$|orgs\/)([\w.-]+(?:\/[\w.-]+)?)$/.exec(url.pathname.replace(/(?:\.git)?\/*$/, '')) ?? []
  if (name === undefined) return null
  const host = url.host.replace(/^www\.(?=github\.com$)/, '')
  const isHosted = host === 'github.com' || host.endsWith('.ghe.com')
  return {
    url: `${url.protocol}//${host}/${name}`,
    api: isHosted ? `https://api.${host}` : `${url.origin}/api/v3`,
    path: name.startsWith('enterprises/') ? name : `${name.includes('/') ? 'repos' : 'orgs'}/${name}`,
  }
}
