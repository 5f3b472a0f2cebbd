/**
 * The API has no project id, so the id of a firewall without rules stands in for it. Every token of the project sees that firewall and no
 * other token does. It is applied to every server, and Hetzner refuses to delete a firewall that is in use. A number in its label
 * replaces its id, which lets an operator bind a new firewall to the scope of a deleted one.
 */
import { sha256 } from '../../lib/sha256.ts'
import type { ScopeId } from '../../model/ids.ts'
import { batchedLookup } from '../cloud/batch.ts'
import { CloudError } from '../cloud/errors.ts'
import type { CallContext } from '../contract.ts'
import { byName, connect, ensure, pageOf, readToken, type Api, type Transport } from './client.ts'
import type { HetznerConfig } from './config.ts'
import { createLookups, type Lookups } from './lookup.ts'

export const markerName = 'leasehold-project'
const markerLabel = 'leasehold_project'
const markerMemoryMs = 600_000

interface Firewall {
  id: number
  name: string
  labels?: Record<string, string>
}

export interface Project {
  api: Api
  lookups: Lookups
  /** The id of the marker firewall; null if no backend was ever added for this project. */
  marker: number | null
  scope: ScopeId
}

/** `fresh` reads the marker again, `label` labels one that an older version made, and `mark` does both and creates a missing one. */
export type OpenProject = (context: CallContext, how?: 'fresh' | 'label' | 'mark') => Promise<Project>

const readMarker = async (api: Api, context: CallContext): Promise<Firewall | undefined> =>
  (await byName<Firewall>(api, 'firewalls', markerName, context)) ??
  (await pageOf<Firewall>(api, 'firewalls', { label_selector: markerLabel }, 1, context)).items[0]

const scopeOf = (marker: Firewall | undefined): ScopeId =>
  `hetzner:${/^\d+$/.exec(marker?.labels?.[markerLabel] ?? '')?.[0] ?? marker?.id ?? 'unmarked'}` as ScopeId

const sessionOf = (api: Api): OpenProject => {
  const lookups = createLookups(api)
  const findMarker = batchedLookup<Firewall>(
    async (_names, context) => [(await readMarker(api, context)) ?? []].flat(),
    () => markerName,
    { largest: Infinity, gatherMs: 0, deadlineMs: api.config.callDeadlineSeconds * 1000 },
  )
  const labels = { ...api.config.tags, [markerLabel]: 'do-not-delete' }
  let marker: Firewall | undefined
  let until = 0
  return async (context, how) => {
    const lacksLabel = (): boolean => (how === 'label' || how === 'mark') && marker?.labels?.[markerLabel] === undefined
    if (how === 'fresh' || how === 'mark' || !marker || lacksLabel() || Date.now() >= until) {
      marker = (await findMarker(markerName, context))[0]
      if (how === 'mark') marker ??= (await ensure<Firewall>(api, 'firewalls', { name: markerName, labels }, context)).item
      until = Date.now() + markerMemoryMs
    }
    if (marker && lacksLabel()) {
      const body = { labels: { ...marker.labels, ...labels } }
      marker = (await api.send<{ firewall: Firewall }>({ method: 'PUT', path: `firewalls/${marker.id}`, body }, context)).firewall
    }
    return { api, lookups, marker: marker?.id ?? null, scope: scopeOf(marker) }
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

/** @param scope of the backend, if it is known */
export const missingMarker = (scope = 'NUMBER_IN_THE_BACKEND_SCOPE'): string =>
  `the token's project has no firewall ${markerName}, so it is another project or that firewall was deleted. Restore the token or, only if the project is the same, run "hcloud firewall create --name ${markerName} --label ${markerLabel}=${scope.replace('hetzner:', '')}"`

/** @throws if the project has no marker, in which case a "not found" proves nothing */
export const markerOf = ({ marker }: Project): number => {
  if (marker !== null) return marker
  throw new CloudError('credentials', 'UnmarkedProject', missingMarker())
}

/** The firewall that admits `sshCidrs` to port 22. Its name depends on them, so it never needs an update. */
export const sshFirewall = async (api: Api, context: CallContext): Promise<number> => {
  const cidrs = api.config.sshCidrs.toSorted()
  const name = `leasehold-ssh-${sha256(cidrs.join()).slice(0, 10)}`
  const rules = [{ direction: 'in', protocol: 'tcp', port: '22', source_ips: cidrs }]
  const existing = await byName<Firewall>(api, 'firewalls', name, context)
  return (existing ?? (await ensure<Firewall>(api, 'firewalls', { name, rules, labels: api.config.tags }, context)).item).id
}
