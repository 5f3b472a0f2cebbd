/**
 * Lists an Engine's containers, networks and volumes with a ref, as boxes. The single cell is complete if all three queries succeed and the
 * Engine is still the same.
 */
import { errorText } from '../../lib/redact.ts'
import { type ScopeId, isInstallationId } from '../../model/ids.ts'
import type { Coverage, FindOutcome, ListingItem, CallContext } from '../contract.ts'
import type { Api } from './api.ts'
import { dependentsOf } from './dependents.ts'
import { directSight } from './direct.ts'
import { type Look, type Stray, contradictionOf, foundOf, listedOf, lookAt } from './look.ts'
import { scopeNow } from './scope.ts'
import { readinessOf } from './services/readiness.ts'
import { engineLocation, ownerKind, tag } from './words.ts'

const pageSize = 100

/** Several installations may share an Engine. Objects that clearly name another one are ignored. */
const isForeign = ({ labels }: Stray, installation: string | undefined): boolean => {
  const said = labels[tag.installation]
  return installation !== undefined && said !== undefined && said !== installation && isInstallationId(said)
}

const coverage = (state: Coverage['state'], pages: number): ListingItem => ({
  type: 'coverage',
  coverage: { location: engineLocation, kind: ownerKind, state, pages },
})

/** Reads the scope last, to detect an Engine that was replaced meanwhile. */
const lookWhole = async (api: Api, ref: string | null, signal: AbortSignal): Promise<{ look: Look; scope: ScopeId }> => {
  const before = await scopeNow(api, signal)
  const look = await lookAt(api, ref, signal)
  const { scope } = await scopeNow(api, signal)
  if (before.scope !== scope) throw new Error('a different Docker Engine responded during the listing')
  return { look, scope }
}

export async function* listBoxes(
  api: Api,
  installation: string | undefined,
  { signal, skipsDependents }: CallContext,
): AsyncGenerator<ListingItem> {
  let items: ListingItem[]
  try {
    const { look, scope } = await lookWhole(api, null, signal)
    const containers = skipsDependents || look.boxes.length === 0 ? [] : await api.containers({}, signal)
    const resources = await Promise.all(
      look.boxes.map(async (box) => ({
        ...listedOf(box, scope),
        dependents: dependentsOf(box, containers),
        ...(await directSight(api, box, signal)),
      })),
    )
    items = look.strays
      .filter((stray) => !isForeign(stray, installation))
      .map((stray) => ({ type: 'contradiction', contradiction: contradictionOf(stray) }))
    for (let at = 0; at < resources.length; at += pageSize)
      items.push({ type: 'page', location: engineLocation, kind: ownerKind, resources: resources.slice(at, at + pageSize) })
  } catch (error) {
    yield coverage({ kind: 'partial', why: errorText(error) }, 0)
    return
  }
  yield* items
  // The Engine does not paginate any of the three.
  yield coverage({ kind: 'complete' }, Math.max(1, items.filter((item) => item.type === 'page').length))
}

export const findBoxes = async (api: Api, ref: string, signal: AbortSignal): Promise<FindOutcome> => {
  const { look, scope } = await lookWhole(api, ref, signal)
  return {
    kind: 'complete',
    found: await Promise.all(
      look.boxes.map(async (box) => ({
        ...foundOf(box, scope),
        ...(await readinessOf(api, box, { signal })),
        ...(await directSight(api, box, signal)),
      })),
    ),
    contradictions: look.strays.map(contradictionOf),
  }
}
