/** Decides what a repository's `.leasehold.yml` may do without approval. Someone else may have written it. */
import { defaultIdleSeconds, defaultTtlSeconds } from '../lease/clocks.ts'
import { forwardedBy, without, type RepoOptions } from './defaults.ts'

/** `local`: a process box, which runs as the user. `moved-here`: the same, although the user's default backend is another. */
export type RunsIn = 'box' | 'local' | 'moved-here'

/**
 * - `place`: needs approval if it moves the command to this machine.
 * - `code`: needs approval in a process box.
 * - `variables`: forwarding one needs approval. So does setting one in a process box, where PATH can run code.
 * - `reads`: needs approval if the file has variables, because an ignored file may hold secrets.
 * - `writes`: always needs approval, because it can change scripts that the user will run.
 * - `listens`: always needs approval, because the box then answers on this machine's ports.
 * - `stays`: leaves the repository's code running, and perhaps billed. It needs approval, except on Docker within the default timers.
 * - `size`: needs approval beyond a cloud backend's limits; see `spendingToApprove`.
 * - `confined`: needs none, but reads only in the work tree, and writes neither inside `.git` nor through a link.
 */
export const repoKeyTrust = {
  env: 'variables',
  envFrom: 'reads',
  backend: 'place',
  provider: 'place',
  fleet: 'place',
  install: 'code',
  run: 'code',
  download: 'confined',
  sync: 'confined',
  syncBack: 'writes',
  watch: 'confined',
  ports: 'listens',
  syncLimit: 'harmless',
  exclude: 'harmless',
  type: 'size',
  image: 'harmless',
  region: 'harmless',
  disk: 'size',
  spot: 'harmless',
  workdir: 'harmless',
  user: 'harmless',
  services: 'harmless',
  reuse: 'stays',
  ttl: 'harmless',
  idle: 'harmless',
  description: 'harmless',
} as const satisfies Record<
  keyof RepoOptions,
  'place' | 'code' | 'variables' | 'reads' | 'writes' | 'listens' | 'stays' | 'size' | 'confined' | 'harmless'
>

/** A file of `envFrom` that exists. Its values are no part of an approval. */
export interface EnvFile {
  path: string
  names: string[]
}

/** The entries that are in effect. */
export interface Applied extends RepoOptions {
  envFiles?: EnvFile[]
}

const keysIn = (applied: RepoOptions): (keyof RepoOptions)[] =>
  (Object.keys(repoKeyTrust) as (keyof RepoOptions)[]).filter((key) => applied[key])

/** In a process box such a file has been approved, and can read whatever the user can. */
export const runsCode = (applied: RepoOptions): boolean => keysIn(applied).some((key) => repoKeyTrust[key] === 'code')

const setBy = (applied: RepoOptions): string[] =>
  Object.entries(without(applied.env ?? {}, forwardedBy(applied))).map((entry) => entry.join('='))

const actionsOf = (key: keyof RepoOptions, applied: Applied, runsIn: RunsIn, provider?: string): string[] => {
  const { install, envFiles = [] } = applied
  switch (repoKeyTrust[key]) {
    case 'place':
      return runsIn === 'moved-here' ? ['chooses a process backend, which runs commands on this machine'] : []
    case 'code': {
      const what =
        key === 'install' && install ? `installs dependencies with ${JSON.stringify(install.run)}` : `runs ${JSON.stringify(applied[key])}`
      return runsIn === 'box' ? [] : [`${what} on this machine, without a sandbox`]
    }
    case 'variables': {
      const forwarded = forwardedBy(applied)
      const set = runsIn === 'box' ? [] : setBy(applied)
      return [
        ...(forwarded.length > 0 ? [`forwards your ${forwarded.join(', ')} to the box`] : []),
        ...(set.length > 0 ? [`sets ${set.join(', ')} for a command on this machine`] : []),
      ]
    }
    case 'reads':
      return envFiles
        .filter(({ names }) => names.length > 0)
        .map(({ path, names }) => `forwards ${names.join(', ')} from your ${path} to the box`)
    case 'writes':
      return ["applies the box's edits to your files"]
    case 'listens':
      return [`forwards the box's ports (${applied.ports?.join(', ')}) to this machine`]
    case 'stays': {
      const isBrief = (applied.ttl ?? 0) <= defaultTtlSeconds && (applied.idle ?? 0) <= defaultIdleSeconds
      return provider === 'docker' && isBrief ? [] : ['leaves its box running after the command']
    }
    case 'size':
    case 'confined':
    case 'harmless':
      return []
  }
}

export interface Request {
  actions: string[]
  /** The values whose change needs a new approval. */
  entries: unknown[]
}

/** What a new lease on a cloud would get because of the file. */
export interface CloudChoice {
  provider: string
  /** Direct mode would add a backend for it. */
  addsBackend: boolean
  /** The user may exceed the backend's limits, and the file's type or disk does. */
  exceedsLimits: boolean
}

export const spendingToApprove = (applied: RepoOptions, { provider, addsBackend, exceedsLimits }: CloudChoice): Request => {
  const { backend, type, disk } = applied
  const size = [...(type === undefined ? [] : [`the type ${type}`]), ...(disk === undefined ? [] : [`a disk of ${disk} GB`])]
  const actions = [
    ...(addsBackend && applied.provider !== undefined ? [`leases a billed machine on ${provider}, for which you have no backend`] : []),
    ...(exceedsLimits ? [`chooses ${size.join(' and ')} on ${provider}, beyond the backend's limits`] : []),
  ]
  return { actions, entries: ['spends', provider, backend, type, disk] }
}

/** Local values that the user passes to a typed command. */
export interface TypedSecrets {
  /** Of `--env NAME`. */
  names: string[]
  /** Of `--env-from`. */
  files: string[]
}

export type CodeKey = 'image' | 'install' | 'services'

const codeNames: Record<CodeKey, string> = { image: 'the image', install: 'the install command', services: 'the services' }

/** @param supplied the keys of the file whose code runs in the box */
export const secretsToApprove = (file: RepoOptions, supplied: readonly CodeKey[], { names, files }: TypedSecrets): Request => {
  const secrets = [...names, ...files.map((path) => `the variables of ${path}`)]
  const code = supplied.map((key) => codeNames[key]).join(' and ')
  return {
    actions: code === '' || secrets.length === 0 ? [] : [`supplies ${code} of a box that gets ${secrets.join(', ')} from you`],
    entries: ['receives', names.toSorted(), files.toSorted(), file.image, file.install && file.install.run, file.services],
  }
}

/**
 * What the file does that needs approval.
 * @returns also the entries whose change needs a new approval: those that decide which code gets the variables
 */
export const toApprove = (applied: Applied, runsIn: RunsIn, boxProvider?: string): Request => {
  const { run, install, backend, provider, fleet, image } = applied
  const actions = [...new Set(keysIn(applied).flatMap((key) => actionsOf(key, applied, runsIn, boxProvider)))]
  const entries = [runsIn !== 'box', forwardedBy(applied).toSorted(), setBy(applied).toSorted(), run, backend, provider, fleet, image]
  // Entries that are absent add nothing, so approvals of earlier versions stay valid.
  const optional = [
    install && install.run,
    applied.services && { services: applied.services },
    applied.syncBack && { syncBack: true },
    applied.ports && { ports: applied.ports },
    applied.reuse && { reuse: [applied.ttl, applied.idle, boxProvider] },
    applied.envFrom && { envFrom: applied.envFiles },
  ]
  return { actions, entries: [...entries, ...optional.filter(Boolean)] }
}
