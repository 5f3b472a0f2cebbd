/** Reads registry credentials from disk or from a credential helper. Nothing is cached, so a rotated password needs no restart. */
import { execFile } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { configuredLogin, helperCredential, type RegistryCredential, type StoreRegistries } from './config-file.ts'

type Environment = Readonly<Record<string, string | undefined>>

export type Login =
  /** `header` is the value of `X-Registry-Auth`. `secrets` are the strings to mask in a registry's reply. */
  { kind: 'found'; header: string; secrets: string[] } | { kind: 'none'; unaskedStore?: string } | { kind: 'failed'; why: string }

/** The credentials of one application, by registry host. */
export type Logins = (registry: string, signal: AbortSignal) => Promise<Login>

const helperTimeoutMs = 30_000

/** The Engine requires URL-safe base64 with padding, which Node's `base64url` omits. */
const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64').replaceAll('+', '-').replaceAll('/', '_')

/** Replaces the credentials that a service has stored. */
export const anonymousHeader: string = encode({})

const found = (server: string, credential: RegistryCredential): Login => {
  const { username = '', password = '', identitytoken = '', registrytoken = '' } = credential
  const header = encode({ ...credential, serveraddress: server })
  const basic = Buffer.from(`${username}:${password}`).toString('base64')
  return { kind: 'found', header, secrets: [header, basic, password, identitytoken, registrytoken].filter((one) => one !== '') }
}

/** A helper's output may contain the credential, so errors never include it. */
const askHelper = (helper: string, server: string, env: Environment, signal: AbortSignal): Promise<Login> =>
  new Promise((resolve) => {
    const program = `docker-credential-${helper}`
    const child = execFile(program, ['get'], { env, signal, timeout: helperTimeoutMs, killSignal: 'SIGKILL' }, (error, output) => {
      const credential = error === null ? helperCredential(output) : null
      if (credential !== null) return resolve(found(server, credential))
      if (output.trim() === 'credentials not found in native keychain') return resolve({ kind: 'none' })
      const cause =
        error === null ? 'invalid output' : typeof error.code === 'number' ? `exit status ${error.code}` : (error.code ?? 'killed')
      resolve({
        kind: 'failed',
        why: `${program} failed (${cause}); check "echo ${server} | ${program} get" as the user that runs Leasehold`,
      })
    })
    child.stdin?.on('error', () => {}).end(server)
  })

const configPath = ({ CREDENTIALS_DIRECTORY, DOCKER_CONFIG, HOME }: Environment, secret: string | undefined): string | null => {
  if (secret !== undefined) return join(CREDENTIALS_DIRECTORY || '/run/secrets', secret)
  if (DOCKER_CONFIG) return join(DOCKER_CONFIG, 'config.json')
  return HOME ? join(HOME, '.docker', 'config.json') : null
}

/** @param secret the application's `registryAuth`, which replaces Docker's config file and must exist */
export const loginsFrom =
  (environment: Environment, secret?: string, registries?: StoreRegistries): Logins =>
  async (registry, signal) => {
    const path = configPath(environment, secret)
    if (path === null) return { kind: 'none' }
    let text: string
    try {
      text = await readFile(path, 'utf8')
    } catch (error) {
      const { code = 'unknown error' } = error as NodeJS.ErrnoException
      if (secret === undefined && (code === 'ENOENT' || code === 'ENOTDIR')) return { kind: 'none' }
      const fix = secret === undefined ? 'make it readable, or set DOCKER_CONFIG' : `mount the secret ${secret} in the controller`
      return { kind: 'failed', why: `cannot read ${path} (${code}); ${fix}` }
    }
    const login = configuredLogin(text, registry, registries)
    switch (login.kind) {
      case 'none':
        return login
      case 'invalid':
        return { kind: 'failed', why: `${path} is invalid: ${login.why}` }
      case 'credential':
        return found(login.server, login.credential)
      case 'helper':
        return askHelper(login.helper, login.server, environment, signal)
    }
  }
