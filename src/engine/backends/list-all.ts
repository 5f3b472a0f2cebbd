/** Lists every kind in every location of a backend, and says whether the listing is complete. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText, redact } from '../../lib/redact.ts'
import type { Config, Coverage, ListedResource, Provider } from '../../providers/contract.ts'

/** @returns the wanted resources that still exist, and the first reason why some may be missing (null if none can be) */
export const listAll = async (
  { backend, provider, config, ...only }: { backend: string; provider: Provider; config: Config; locations?: readonly string[] },
  deadlineMs: number,
  isWanted: (one: ListedResource) => boolean = () => true,
): Promise<{ seen: ListedResource[]; coverage: Coverage[]; incomplete: string | null }> => {
  const locations = only.locations ?? provider.locationsOf?.(config) ?? provider.locations
  const gaps = new Map(
    locations.flatMap((location) => provider.kinds.map((kind): [string, string] => [`${kind} in ${location}`, 'not listed'])),
  )
  const seen: ListedResource[] = []
  const coverage: Coverage[] = []
  const failure = await withDeadline(`listing ${backend}`, deadlineMs, new AbortController().signal, async (signal) => {
    for await (const item of provider.list?.(locations, config, { signal }) ?? []) {
      if (item.type === 'page') seen.push(...item.resources.filter((one) => one.existence !== 'gone' && isWanted(one)))
      if (item.type !== 'coverage') continue
      coverage.push(item.coverage)
      const { location, kind, state } = item.coverage
      if (state.kind === 'complete') gaps.delete(`${kind} in ${location}`)
      else gaps.set(`${kind} in ${location}`, state.kind === 'denied' ? `permission ${state.permission} is missing` : state.why)
    }
    return null
  }).catch(errorText)
  const why = failure ?? [...gaps].at(0)?.join(': ')
  return { seen, coverage, incomplete: why === undefined ? null : redact(why) }
}
