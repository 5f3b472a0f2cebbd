/** Validates a lease request, and fills in its defaults. */
import { createHash } from 'node:crypto'
import { LeaseholdError } from '../../model/errors.ts'
import { ineffectiveText, keepLikeLabels } from '../../model/keeping/ineffective.ts'
import { checkUserLabels, tokenWithheld } from '../../model/labels/index.ts'
import { defaultIdleSeconds, defaultTtlSeconds, normaliseSeconds } from '../../model/lease/clocks.ts'
import { slugify } from '../../model/lease/slug.ts'
import { type MachineSpec, normaliseMachine, parsePublicKey, publicKeyFormat } from '../../model/provision/machine.ts'
import { parseServices, type Services } from '../../model/provision/services.ts'

export interface CreateInput {
  leaseID?: string
  createAttemptID?: string
  slug?: string
  provider?: string
  backend?: string
  project?: string
  /** Takes a ready box from this fleet, or creates one if none is ready. */
  fleet?: string
  ttlSeconds?: number | null
  idleTimeoutSeconds?: number | null
  keep?: boolean
  labels?: Record<string, string>
  machine?: MachineSpec
  services?: Services
  /** Required by providers whose boxes are entered over SSH, and ignored by others. */
  sshPublicKey?: string
  /** For untrusted code: commands get no lease token, and the box never returns to its fleet. */
  withholdToken?: boolean
  /** Returns the caller's lease with this name, if it has one. */
  reuse?: string
}

export interface Normalised {
  project: string
  slug: string | null
  fleet: string | null
  ttlSeconds: number
  idleSeconds: number
  keep: boolean
  labels: Record<string, string>
  machine: MachineSpec
  /** Missing if there are none. */
  services?: Services
  sshKey: string | null
  hash: string
  warnings: string[]
}

export const bad = (message: string, details: Record<string, unknown> = {}): never => {
  throw new LeaseholdError('bad_request', message, details)
}

export const normalise = (project: string, input: CreateInput): Normalised => {
  const ttl = normaliseSeconds('ttlSeconds', input.ttlSeconds, defaultTtlSeconds)
  const idle = normaliseSeconds('idleTimeoutSeconds', input.idleTimeoutSeconds, defaultIdleSeconds)
  const slug = input.slug === undefined ? null : (slugify(input.slug) ?? bad(`slug: "${input.slug}" must contain a letter or digit`))
  const labels = checkUserLabels({ ...input.labels, ...(input.withholdToken ? tokenWithheld : {}) })
  const keepLike = keepLikeLabels(labels)
  const labelWarning = keepLike.length === 0 ? null : `the label ${ineffectiveText(keepLike)}`
  const keep = input.keep ?? false
  const sorted = Object.entries(labels).toSorted(([a], [b]) => (a < b ? -1 : 1))
  // A replay is compared by meaning, not by spelling.
  const plain = [project, slug, input.provider ?? null, input.backend ?? null, ttl.seconds, idle.seconds, keep, sorted]
  const machine = normaliseMachine(input.machine)
  const sshKey =
    input.sshPublicKey === undefined ? null : (parsePublicKey(input.sshPublicKey) ?? bad(`sshPublicKey: must be ${publicKeyFormat}`))
  const parsed = parseServices(input.services)
  const services = Object.keys(parsed).length > 0 ? { services: parsed } : undefined
  // Newer fields count only when they are given, so that a request stored by an older version still matches.
  const newer = [
    input.fleet,
    Object.keys(machine).length > 0 ? machine : undefined,
    sshKey === null ? undefined : { sshKey },
    input.reuse && { reuse: input.reuse },
    services,
  ]
  const meaning = JSON.stringify([...plain, ...newer.filter((one) => one !== undefined)])
  return {
    project,
    slug,
    keep,
    labels,
    machine,
    ...services,
    sshKey,
    fleet: input.fleet ?? null,
    ttlSeconds: ttl.seconds,
    idleSeconds: idle.seconds,
    hash: createHash('sha256').update(meaning).digest('hex'),
    warnings: [ttl.warning, idle.warning, labelWarning].filter((warning) => warning !== null),
  }
}
