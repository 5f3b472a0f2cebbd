/** A provider read that wrongly returns no labels or no tags. */
import { afterEach, expect, it } from 'vitest'
import type { ListedResource } from '../../../src/providers/contract.ts'
import { overrideInventoryCheck } from '../../../src/engine/admin/index.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases, type Case } from './support.ts'

eachStore('labels that are read as empty', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  const noTags = { ref: null, installation: null, attempt: null, mac: null }
  /** From now on, distorts these resources in listings and reads. */
  const bend = (one: Case, which: (id: string) => boolean, lost: Partial<ListedResource>): void => {
    one.hooks.list = (items) =>
      items.map((item) =>
        item.type !== 'page'
          ? item
          : { ...item, resources: item.resources.map((seen) => (which(seen.resource.nativeId) ? { ...seen, ...lost } : seen)) },
      )
    one.hooks.read = async (resource, real) => {
      const got = await real()
      return got.kind === 'present' && which(resource.nativeId) ? { ...got, found: { ...got.found, ...lost } } : got
    }
  }
  const clear = (one: Case): void => {
    one.hooks.list = undefined
    one.hooks.read = undefined
  }
  const label = (one: Case, id: string, labels: Record<string, string>): void =>
    one.cloud.setTags(id, { ...one.cloud.get(id)?.tags, ...labels })

  /** Creates 24 live leases and one orphan with a keep label. */
  const keepOne = async (one: Case): Promise<string> => {
    for (let i = 0; i < 24; i++) await one.lease()
    const kept = await one.orphan()
    label(one, kept.cloudID, { keep: 'true' })
    for (let i = 0; i < 2; i++) await one.sweep(graceSeconds)
    expect(await one.told()).toEqual([`protected ${kept.cloudID}`])
    return kept.cloudID
  }

  it('if all labels vanish but the tags remain, the inventory check stops the sweep, and a kept orphan stays kept and reported', async () => {
    const one = await cases.open(await open())
    const kept = await keepOne(one)
    bend(one, () => true, { labels: {} })
    for (let i = 0; i < 3; i++) expect((await one.sweep(graceSeconds)).guard).toEqual(mentions('tripped:', 'tags', '25 of 25'))
    expect(await one.told()).toContain(`protected ${kept}`)
    // Even an override of the check does not remove a known protection.
    await overrideInventoryCheck(one.engine.context, root, { backend: 'local', reason: 'somebody took all labels off' })
    expect((await one.sweep(graceSeconds)).guard).toMatch(/^overridden by root/)
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds)
    expect(await one.told()).toEqual([`protected ${kept}`])
    expect(one.count('remove')).toBe(0)
  })

  it('one orphan without labels does not trip the inventory check, but stays kept while none of its labels is read', async () => {
    const one = await cases.open(await open())
    const kept = await keepOne(one)
    bend(one, (id) => id === kept, { labels: {} })
    for (let i = 0; i < 3; i++)
      expect(await one.sweep(graceSeconds)).toMatchObject({ guard: 'passed', verdicts: { 'protected.labels-unreadable': 1 } })
    expect(await one.told()).toEqual([`protected ${kept}`])
    expect(one.count('remove')).toBe(0)
    // Control: its labels are read, and the keep label has been removed.
    clear(one)
    label(one, kept, { keep: 'false' })
    await one.sweep(60)
    expect(await one.told()).toEqual([`orphan ${kept}`])
    await one.sweep(graceSeconds + 60)
    await one.gone(kept)
  })

  it('if 8 of 14 also lose their ownership tags, the inventory check stops the sweep, and no finding is resolved', async () => {
    const one = await cases.open(await open(), { mode: 'report' })
    for (let i = 0; i < 6; i++) await one.lease()
    const left: string[] = []
    for (let i = 0; i < 8; i++) left.push((await one.orphan()).cloudID)
    for (let i = 0; i < 2; i++) await one.sweep(graceSeconds)
    const orphans = left.map((id) => `orphan ${id}`).toSorted()
    expect(await one.told()).toEqual(orphans)
    bend(one, (id) => left.includes(id), { labels: {}, tags: noTags })
    expect((await one.sweep(graceSeconds)).guard).toEqual(mentions('tripped:', 'tags', '8 of 14'))
    expect(await one.told()).toEqual(expect.arrayContaining(orphans))
    // Control: the tags are readable again, and unchanged.
    clear(one)
    expect((await one.sweep(graceSeconds)).guard).toBe('passed')
    expect(await one.told()).toEqual(orphans)
  })

  it('if none of the labels that Leasehold wrote is returned, user labels may be hidden too, so nothing is deleted', async () => {
    const one = await cases.open(await open())
    for (let i = 0; i < 24; i++) await one.lease()
    const { cloudID, ...lease } = await one.lease()
    one.cloud.rearm(cloudID, 365 * 86_400_000)
    label(one, cloudID, { keep: 'true', team: 'x' })
    for (let i = 0; i < 2; i++) await one.sweep(graceSeconds)
    await one.deregister({ ...lease, cloudID })
    // Labels with the ownership tags' prefix are still returned.
    const ours = (seen: ListedResource): Record<string, string> =>
      Object.fromEntries(Object.entries(seen.labels ?? {}).filter(([key]) => key.startsWith('leasehold')))
    one.hooks.list = (items) =>
      items.map((item) =>
        item.type === 'page'
          ? {
              ...item,
              resources: item.resources.map((seen) => (seen.resource.nativeId === cloudID ? { ...seen, labels: ours(seen) } : seen)),
            }
          : item,
      )
    for (let i = 0; i < 4; i++) await one.sweep(graceSeconds + 60)
    expect(await one.told()).toEqual([`protected ${cloudID}`])
    expect(one.count('remove')).toBe(0)
    // Control: with its labels back, except the keep label, it is deleted.
    clear(one)
    const { keep: _, ...rest } = one.cloud.get(cloudID)?.tags ?? {}
    one.cloud.setTags(cloudID, rest)
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds + 60)
    await one.gone(cloudID)
  })
})
