/**
 * The API has no project id, so the id of a firewall without rules stands in for it. Every token of the project sees that firewall and no
 * other token does. It is applied to every server, and Hetzner refuses to delete a firewall that is in use.
 */
import { sha256 } from '../../lib/sha256.ts'
import type { ScopeId } from '../../model/ids.ts'
import { batchedLookup } from '../cloud/batch.ts'
import { CloudError } from '../cloud/errors.ts'
import type { CallContext } from '../contract.ts'
import { byName, connect, ensure, readToken, type Api, type Transport } from './client.ts'
import type { HetznerConfig } from './config.ts'
import { createLookups, type Lookups } from './lookup.ts'

export const markerName = 'leasehold-project'
const markerMemoryMs = 600_000

interface Firewall {
  id: number
  name: string
}

export interface Project {
  api: Api
  lookups: Lookups
  /** The id of the marker firewall; null if no backend was ever added for this project. */
  marker: number | null
  scope: ScopeId
}

export type OpenProject = (context: CallContext, how?: 'fresh' | 'mark') => Promise<Project>

const sessionOf = (api: Api): OpenProject => {
  const lookups = createLookups(api)
  const findMarker = batchedLookup<Firewall>(
    async (_names, context) => [(await byName<Firewall>(api, 'firewalls', markerName, context)) ?? []].flat(),
    ({ name }) => name,
    { largest: Infinity, gatherMs: 0, deadlineMs: api.config.callDeadlineSeconds * 1000 },
  )
  let marker: number | null = null
  let until = 0
  return async (context, how) => {
    if (how !== undefined || marker === null || Date.now() >= until) {
      marker = (await findMarker(markerName, context))[0]?.id ?? null
      if (how === 'mark') marker ??= (await ensure<Firewall>(api, 'firewalls', { name: markerName }, context)).item.id
      until = Date.now() + markerMemoryMs
    }
    return { api, lookups, marker, scope: `hetzner:${marker ?? 'unmarked'}` as ScopeId }
  }
}

/** A call keeps the token that it began with, so its scope and its requests always belong to the same project. */
export const projectOpener = (config: HetznerConfig, transport: Transport): OpenProject => {
  let session: { token: string; open: OpenProject } | undefined
  return async (context, how) => {
    context.signal.throwIfAborted()
    const token = await readToken(config)
    if (session?.token !== token) session = { token, open: sessionOf(connect(config, token, transport)) }
    return session.open(context, how)
  }
}

/** @throws if the project has no marker, in which case a "not found" proves nothing */
export const markerOf = ({ marker }: Project): number => {
  if (marker !== null) return marker
  const message = `the token's project has no firewall ${markerName}, so it is another project or that firewall was deleted. Restore the token, or add a new backend for this project`
  throw new CloudError('credentials', 'UnmarkedProject', message)
}

/** The firewall that admits `sshCidrs` to port 22. Its name depends on them, so it never needs an update. */
export const sshFirewall = async (api: Api, context: CallContext): Promise<number> => {
  const cidrs = api.config.sshCidrs.toSorted()
  const name = `leasehold-ssh-${sha256(cidrs.join()).slice(0, 10)}`
  const rules = [{ direction: 'in', protocol: 'tcp', port: '22', source_ips: cidrs }]
  const existing = await byName<Firewall>(api, 'firewalls', name, context)
  return (existing ?? (await ensure<Firewall>(api, 'firewalls', { name, rules }, context)).item).id
}
