/**
 * Validates the resource name of a hold. A hold may name a resource that has not appeared yet, but one with a misspelled provider or
 * location would appear to work and protect nothing.
 */
import { LeaseholdError } from '../../../model/errors.ts'
import { usedLocations } from '../../../store/attempts.ts'
import { listBackends } from '../../../store/backends.ts'
import { findingsAbout } from '../../../store/findings.ts'
import type { Session } from '../../../store/store.ts'
import type { EngineContext } from '../../context.ts'
import { swarmProvider, swarmScope } from '../../../model/swarm/unit.ts'
import { findScope } from '../../../store/scopes.ts'

export interface ResourceName {
  provider: string
  location: string
  nativeId: string
}

/** @throws LeaseholdError bad_request unless the text is `provider/location/native-id` */
export const parseResourceName = (text: string): ResourceName => {
  const [, provider, location, nativeId] = /^([^/\s]+)\/([^/\s]+)\/(\S+)$/.exec(text) ?? []
  if (provider === undefined || location === undefined || nativeId === undefined)
    throw new LeaseholdError('bad_request', `targetID: "${text}" is not a valid resource id; use provider/location/native-id`)
  return { provider, location, nativeId }
}

const listed = (names: Iterable<string>): string => [...new Set(names)].toSorted().join(', ')

/**
 * The location must be configured on a backend, or have been used before.
 * @throws LeaseholdError bad_request, listing the valid values
 */
export const requireLocation = async (context: EngineContext, { provider: name, location }: ResourceName): Promise<void> => {
  if (name === swarmProvider) {
    if (await context.store.read((session) => findScope(session, swarmScope(location)))) return
    throw new LeaseholdError('bad_request', `targetID: unknown Swarm id "${location}"; see "leasehold swarm status" for the ids`)
  }
  const all = await context.store.read((session) => listBackends(session, null))
  const backends = all.filter((row) => row.provider === name)
  const provider = context.providers.get(name)
  if (provider === undefined && backends.length === 0)
    throw new LeaseholdError(
      'bad_request',
      `targetID: unknown provider "${name}"; available: ${listed([...context.providers.keys(), ...all.map((row) => row.provider)])}`,
    )
  const configured = backends.flatMap((row) => provider?.locationsOf?.(JSON.parse(row.config) as Record<string, unknown>) ?? [])
  const known = new Set([...(provider?.locations ?? []), ...configured])
  for (const row of backends) {
    if (known.has(location)) return
    for (const used of await usedLocations(context.store, row.project, row.name)) known.add(used)
  }
  if (!known.has(location))
    throw new LeaseholdError('bad_request', `targetID: provider "${name}" has no location "${location}"; available: ${listed(known)}`)
}

/** Whether an attempt recorded the resource, or a finding is about it. */
export const wasSeen = async (session: Session, target: string, { location, nativeId }: ResourceName): Promise<boolean> => {
  const recorded = await session.db
    .selectFrom('attempts')
    .select('id')
    .where('native_id', '=', nativeId)
    .where('location', '=', location)
    .limit(1)
    .executeTakeFirst()
  return recorded !== undefined || (await findingsAbout(session, null, target)).length > 0
}
