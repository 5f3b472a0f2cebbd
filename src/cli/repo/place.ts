/** Predicts where a request's box will be, and what the repository's file makes it cost. */
import { machineRefusal } from '../../model/provision/machine.ts'
import type { RepoOptions } from '../../model/repo/defaults.ts'
import type { CloudChoice } from '../../model/repo/trust.ts'
import type { FleetView } from '../../model/wire/fleets.ts'
import type { BackendView, SessionView } from '../../model/wire/index.ts'
import { isCloud, loadCloud } from '../../providers/registry.ts'
import { openClaims } from '../../store/claims.ts'
import { getLease } from '../../box/lease/get.ts'
import { fallbackProvider } from '../../leasing/mode.ts'
import type { Session } from '../../leasing/session.ts'
import type { Flags } from '../support/cli.ts'

/** The backends that the flags can mean, the likeliest first. */
const candidatesFor = async ({ client, settings }: Session, flags: Flags): Promise<BackendView[]> => {
  const query = { project: settings.project.value }
  const { backends } = await client.get<{ backends: BackendView[] }>('/v1/backends', { query })
  const fleets = flags['fleet'] ? (await client.get<{ fleets: FleetView[] }>('/v1/fleets', { query })).fleets : []
  const name = flags['backend'] ?? fleets.find((one) => one.name === flags['fleet'])?.backend
  const isMeant = (one: BackendView): boolean => {
    if (name !== undefined) return one.name === name
    return flags['provider'] === undefined ? one.isDefault : one.provider === flags['provider']
  }
  const rank = (one: BackendView): number => (one.project === 'default' ? 0 : 2) + (one.isDefault ? 0 : 1)
  return backends.filter((one) => !one.deletedAt && isMeant(one)).toSorted((a, b) => rank(a) - rank(b))
}

export const expectedProvider = async (session: Session, flags: Flags): Promise<string | undefined> => {
  const { client, settings } = session
  if (typeof flags['id'] === 'string') return (await getLease(client, flags['id'], openClaims(settings.data.value))).provider
  if (typeof flags['provider'] === 'string') return flags['provider']
  const [backend] = await candidatesFor(session, flags)
  return backend?.provider ?? ((flags['backend'] ?? flags['fleet']) === undefined ? fallbackProvider(session) : undefined)
}

const exceedsLimits = async (provider: string, backend: BackendView | undefined, { type, disk }: RepoOptions): Promise<boolean> => {
  if (type === undefined && disk === undefined) return false
  const loaded = await loadCloud(provider)
  // A masked secret would be an invalid setting, and no limit depends on one.
  const config = Object.fromEntries(Object.entries(backend?.config ?? {}).filter(([, value]) => value !== '***'))
  const offer = { name: provider, locations: [], choices: loaded?.machineChoices?.(config) ?? {} }
  return machineRefusal({ ...(type && { type }), ...(disk && { diskGB: disk }) }, offer, false)?.code === 'forbidden'
}

/** Only an admin may exceed a backend's limits, and every user is one in direct mode. */
const isAdmin = async ({ direct, client }: Session): Promise<boolean> =>
  direct !== undefined || (await client.get<{ session: SessionView }>('/v1/session')).session.role === 'admin'

/** Null unless the request goes to a cloud. @param flags with the file's defaults */
export const cloudChoiceOf = async (session: Session, flags: Flags, applied: RepoOptions): Promise<CloudChoice | null> => {
  if (typeof flags['provider'] === 'string' && !isCloud(flags['provider'])) return null
  const [backend] = await candidatesFor(session, flags)
  const provider = backend?.provider ?? (session.direct ? flags['provider'] : undefined)
  if (typeof provider !== 'string' || !isCloud(provider)) return null
  const exceeds = (await exceedsLimits(provider, backend, applied)) && (await isAdmin(session))
  return { provider, addsBackend: backend === undefined, exceedsLimits: exceeds }
}
