/** Lists what a backend's account has under one ref, the way a sweep would see it. */
import { errorText, redact } from '../../lib/redact.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { BackendResources } from '../../model/wire/index.ts'
import type { Config } from '../../providers/contract.ts'
import { listBackends } from '../../store/backends.ts'
import { projectFor, requireAdmin, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { refuseBackend } from '../known.ts'
import { providerNamed } from './backends.ts'

const deadlineMs = 50_000

export const backendResources = async (
  context: EngineContext,
  actor: Actor,
  name: string,
  { ref, project: named }: { ref: string; project?: string },
): Promise<BackendResources> => {
  requireAdmin(actor)
  const project = projectFor(actor, named)
  const { all, issued } = await context.store.read(async (session) => ({
    all: await listBackends(session, project),
    issued: await session.db
      .selectFrom('ledger')
      .select('project')
      .where('ref', '=', ref as never)
      .executeTakeFirst(),
  }))
  const backend = all.find((row) => row.name === name) ?? refuseBackend(project, name, all)
  // Projects can share an account, and must not see each other's resources.
  if (issued?.project !== project) throw new LeaseholdError('not_found', `project "${project}" has no ref "${ref}"`)
  const provider = providerNamed(context, backend.provider)
  const config = JSON.parse(backend.config) as Config
  const locations = provider.locationsOf?.(config) ?? provider.locations
  const gaps = new Map(
    locations.flatMap((location) => provider.kinds.map((kind): [string, string] => [`${kind} in ${location}`, 'not listed'])),
  )
  const found = new Map<string, BackendResources['resources'][number]>()
  try {
    for await (const item of provider.list?.(locations, config, { signal: AbortSignal.timeout(deadlineMs) }) ?? []) {
      for (const { tags, existence, resource } of item.type === 'page' ? item.resources : []) {
        const { kind, location, nativeId: id } = resource
        if (tags.ref === ref && existence !== 'gone') found.set(`${kind} ${location} ${id}`, { kind, location, id })
      }
      if (item.type !== 'coverage') continue
      const { kind, location, state } = item.coverage
      if (state.kind === 'complete') gaps.delete(`${kind} in ${location}`)
      else gaps.set(`${kind} in ${location}`, state.kind === 'denied' ? `permission ${state.permission} is missing` : state.why)
    }
  } catch (error) {
    return { resources: [...found.values()], incomplete: errorText(error) }
  }
  const [gap] = gaps
  return { resources: [...found.values()], incomplete: gap === undefined ? null : redact(gap.join(': ')) }
}
