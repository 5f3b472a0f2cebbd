/** Registry credentials in Docker's `config.json` and in a credential helper's output. No result quotes its input in an error. */
import { isMapping, parseMapping } from '../mapping.ts'
import { registryName } from './registry.ts'

/** In the Engine's field names. */
export type RegistryCredential = Partial<Record<'username' | 'password' | 'identitytoken' | 'registrytoken', string>>

export type ConfiguredLogin =
  | { kind: 'none'; unaskedStore?: string }
  | { kind: 'credential'; server: string; credential: RegistryCredential }
  | { kind: 'helper'; server: string; helper: string }
  | { kind: 'invalid'; why: string }

/** Keys may be URLs, such as `https://index.docker.io/v1/`. Host and port must match exactly. */
const entryFor = (map: unknown, registry: string): [string, unknown] | undefined => {
  const entries = Object.entries(isMapping(map) ? map : {})
  const hostOf = (key: string): string => registryName(key.replace(/^https?:\/\//, '').split('/', 1)[0] ?? '')
  return entries.find(([key]) => key === registry) ?? entries.find(([key]) => hostOf(key) === registry)
}

const helperLogin = (server: string, helper: unknown): ConfiguredLogin =>
  typeof helper === 'string' && /^[\w.-]+$/.test(helper)
    ? { kind: 'helper', server, helper }
    : { kind: 'invalid', why: `the credential helper for ${server} has an invalid name` }

const decodeAuth = (auth: string): RegistryCredential | null => {
  try {
    const text = new TextDecoder().decode(Uint8Array.from(atob(auth), (char) => char.charCodeAt(0)))
    const at = text.indexOf(':')
    return at < 0 ? null : { username: text.slice(0, at), password: text.slice(at + 1) }
  } catch {
    return null
  }
}

const inlineLogin = (server: string, entry: unknown): ConfiguredLogin => {
  if (!isMapping(entry)) return { kind: 'invalid', why: `the entry for ${server} is not an object` }
  const credential: RegistryCredential = {}
  for (const key of ['username', 'password', 'identitytoken', 'registrytoken'] as const) {
    const value = entry[key]
    if (typeof value === 'string' && value !== '') credential[key] = value
  }
  const { auth } = entry
  const decoded = typeof auth === 'string' && auth !== '' ? decodeAuth(auth) : {}
  if (decoded === null) return { kind: 'invalid', why: `"auth" for ${server} is not base64 of user:password` }
  Object.assign(credential, decoded)
  return Object.keys(credential).length === 0 ? { kind: 'none' } : { kind: 'credential', server, credential }
}

/** About which registries `credsStore` is asked. A helper may return its token for any host, so `any` is only for the user's own choice. */
export type StoreRegistries = 'listed' | 'any'

/** Uses Docker's precedence: `credHelpers`, `credsStore`, then `auths`. */
export const configuredLogin = (text: string, registry: string, registries: StoreRegistries = 'listed'): ConfiguredLogin => {
  const config = parseMapping(text)
  if (config === null) return { kind: 'invalid', why: 'it is not a JSON object' }
  const helper = entryFor(config['credHelpers'], registry)
  if (helper !== undefined && helper[1] !== '') return helperLogin(...helper)
  const entry = entryFor(config['auths'], registry)
  // An empty `credHelpers` value exempts the registry from the store.
  const store = helper === undefined ? (config['credsStore'] ?? '') : ''
  if (entry !== undefined) return store === '' ? inlineLogin(...entry) : helperLogin(entry[0], store)
  if (typeof store !== 'string' || store === '') return { kind: 'none' }
  if (registries === 'listed') return { kind: 'none', unaskedStore: store }
  return helperLogin(registry === 'docker.io' ? 'https://index.docker.io/v1/' : registry, store)
}

/** Null if the output is not a credential. */
export const helperCredential = (output: string): RegistryCredential | null => {
  const { Username: username, Secret: secret } = parseMapping(output) ?? {}
  if (typeof username !== 'string' || typeof secret !== 'string') return null
  return username === '<token>' ? { identitytoken: secret } : { username, password: secret }
}
