/** Lists what a backend's account has under one ref, the way a sweep would see it. */
import { LeaseholdError } from '../../../model/errors.ts'
import type { BackendResources } from '../../../model/wire/index.ts'
import type { Config } from '../../../providers/contract.ts'
import { listBackends } from '../../../store/backends.ts'
import { projectFor, requireAdmin, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { refuseBackend } from '../../reports/validate-filters.ts'
import { listAll } from '../../backends/list-all.ts'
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
  const { seen, incomplete, failure } = await listAll({ backend: name, provider, config }, deadlineMs, ({ tags }) => tags.ref === ref)
  // Pages can repeat a resource.
  const found = new Map(seen.map(({ resource: { kind, location, nativeId: id } }) => [`${kind} ${location} ${id}`, { kind, location, id }]))
  return { resources: [...found.values()], incomplete, ...(failure && { failure }) }
}
