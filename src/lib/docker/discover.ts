/** Finds the Engine that this user's `docker` or `podman` uses. */
import { accessSync, constants, existsSync, readFileSync, realpathSync } from 'node:fs'
import { connect } from 'node:net'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { isMapping, parseMapping } from '../mapping.ts'
import { sha256 } from '../sha256.ts'
import { defaultHost, type TlsFiles } from './address.ts'

type Environment = Readonly<Record<string, string | undefined>>

export interface FoundEngine {
  host: string
  tls: TlsFiles | null
  /** Such as `DOCKER_HOST`. */
  source: string
  /** What makes `docker` use another Engine. */
  rival?: string | null
  /** The default socket, if it was passed over because nothing listens on it. */
  deadSocket?: string
}

const homeOf = (environment: Environment): string => environment['HOME'] || homedir()
const configFolder = (environment: Environment): string => environment['DOCKER_CONFIG'] || join(homeOf(environment), '.docker')
const tlsIn = (folder: string): TlsFiles => ({ ca: join(folder, 'ca.pem'), cert: join(folder, 'cert.pem'), key: join(folder, 'key.pem') })

const readJson = (file: string): Record<string, unknown> => {
  const text = existsSync(file) ? readFileSync(file, 'utf8').trim() : ''
  const parsed = parseMapping(text || '{}')
  if (!parsed) throw new Error(`${file} is not a JSON object; correct it`)
  return parsed
}

/** Docker's `config.json`, which is empty if there is none. @throws if it cannot be read */
export const readDockerConfig = (environment: Environment): Record<string, unknown> =>
  readJson(join(configFolder(environment), 'config.json'))

/** Null if `docker` would use the default socket. @throws for a context that cannot be read */
const dockersChoice = (environment: Environment): FoundEngine | null => {
  const { DOCKER_HOST: host, DOCKER_TLS_VERIFY: verify, DOCKER_TLS: tls, DOCKER_CERT_PATH: certificates } = environment
  const folder = configFolder(environment)
  if (host) return { host, source: 'DOCKER_HOST', tls: host.startsWith('tcp:') && (verify || tls) ? tlsIn(certificates || folder) : null }
  const name = environment['DOCKER_CONTEXT'] || readDockerConfig(environment)['currentContext']
  if (typeof name !== 'string' || name === '' || name === 'default') return null
  const source = `the Docker context "${name}"`
  const { Endpoints: endpoints } = readJson(join(folder, 'contexts/meta', sha256(name), 'meta.json'))
  const endpoint = isMapping(endpoints) && isMapping(endpoints['docker']) ? endpoints['docker']['Host'] : null
  if (typeof endpoint !== 'string') throw new Error(`${source} does not exist in ${folder}; choose one with "docker context use"`)
  const files = join(folder, 'contexts/tls', sha256(name), 'docker')
  return { host: endpoint, source, tls: endpoint.startsWith('tcp:') && existsSync(files) ? tlsIn(files) : null }
}

const usualSockets = (environment: Environment): [source: string, path: string][] => {
  const home = homeOf(environment)
  const runtime = environment['XDG_RUNTIME_DIR'] || `/run/user/${process.getuid?.()}`
  const config = environment['XDG_CONFIG_HOME'] || join(home, '.config')
  const macPodman: [string, string] = ['Podman', join(environment['TMPDIR'] || '/tmp', 'podman/podman-machine-default-api.sock')]
  return [
    ['rootless Docker', join(runtime, 'docker.sock')],
    ['Docker Desktop', join(home, '.docker/run/docker.sock')],
    ['Docker Desktop', join(home, '.docker/desktop/docker.sock')],
    ['OrbStack', join(home, '.orbstack/run/docker.sock')],
    ['Colima', join(environment['COLIMA_HOME'] || join(home, '.colima'), 'default/docker.sock')],
    ['Colima', join(config, 'colima/default/docker.sock')],
    ['Podman', join(runtime, 'podman/podman.sock')],
    ['Podman', join(home, '.local/share/containers/podman/machine/podman.sock')],
    process.platform === 'darwin' && environment['TMPDIR'] ? macPodman : ['Podman', '/run/podman/podman.sock'],
  ]
}

const whyUnusable = (path: string): 'missing' | 'permission denied' | null => {
  try {
    accessSync(path, constants.W_OK)
    return null
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES' ? 'permission denied' : 'missing'
  }
}

/** A stopped Engine often leaves its socket behind. */
const isListening = (path: string): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy()
      resolve(true)
    })
    socket.on('error', () => resolve(false))
  })

/** What makes `docker` use another Engine than this one, or null. */
const rivalOf = (host: string, environment: Environment): string | null => {
  try {
    const choice = dockersChoice(environment)
    return choice === null || realHost(choice.host) === realHost(host) ? null : choice.source
  } catch {
    return null
  }
}

const realHost = (host: string): string => {
  const path = host.replace('unix://', '')
  return existsSync(path) ? realpathSync(path) : host
}

const whyNotRunning = async (path: string): Promise<'missing' | 'permission denied' | 'not running' | null> =>
  whyUnusable(path) ?? ((await isListening(path)) ? null : 'not running')

/** `LEASEHOLD_DOCKER_HOST` and the default socket come first, because scripts rely on that. @throws with what was tried */
export const discoverEngine = async (environment: Environment): Promise<FoundEngine> => {
  const host = defaultHost(environment)
  const socket = host.replace('unix://', '')
  const source = environment['LEASEHOLD_DOCKER_HOST'] ? 'LEASEHOLD_DOCKER_HOST' : 'the default socket'
  const problem = environment['LEASEHOLD_DOCKER_HOST'] ? null : await whyNotRunning(socket)
  if (problem === null) return { host, source, tls: null, rival: rivalOf(host, environment) }
  const chosen = dockersChoice(environment)
  const isDead = problem === 'not running'
  if (chosen !== null && !isDead) return chosen
  const tried = [`${socket} (${problem})`, ...(chosen ? [] : ['DOCKER_HOST (not set)', 'the Docker context (default)'])]
  const candidates = usualSockets(environment)
  // The default Engine may only be restarting, so a remote one never takes its place.
  if (chosen?.host.startsWith('unix://')) candidates.unshift([chosen.source, chosen.host.replace('unix://', '')])
  else if (chosen) tried.push(`${chosen.source} (remote; name it in LEASEHOLD_DOCKER_HOST to use it)`)
  for (const [name, path] of candidates) {
    const why = await whyNotRunning(path)
    if (why === null) return { host: `unix://${path}`, source: name, tls: null, ...(isDead && { deadSocket: socket }) }
    tried.push(why === 'missing' ? path : `${path} (${why})`)
  }
  const next =
    problem === 'permission denied'
      ? 'Add this user to the group "docker", and log in again'
      : `Start Docker or Podman${isDead ? '' : ', or set DOCKER_HOST'}`
  throw new Error(`found no usable Docker Engine. ${next}. Tried ${tried.join(', ').replaceAll(`${homeOf(environment)}/`, '~/')}`)
}
