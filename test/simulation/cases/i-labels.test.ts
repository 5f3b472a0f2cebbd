/** Class I: a reader that shows no labels, or no tags, where there were some (case I2). */
import { afterEach, expect, it } from 'vitest'
import type { ListedResource } from '../../../src/providers/contract.ts'
import { overrideInventoryCheck } from '../../../src/engine/admin/index.ts'
import { root } from '../../support/engine.ts'
import { mentions } from '../../support/mentions.ts'
import { eachStore } from '../../support/stores.ts'
import { graceSeconds, openCases, type Case } from './support.ts'

eachStore('labels that are read as none', (open) => {
  const cases = openCases()
  afterEach(() => cases.close())

  const noTags = { ref: null, installation: null, attempt: null, mac: null }
  /** From now on what the cloud shows of these, in lists and in reads, is bent. */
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

  /** 24 live leases, and one kept machine that nobody holds any more. */
  const keepOne = async (one: Case): Promise<string> => {
    for (let i = 0; i < 24; i++) await one.lease()
    const kept = await one.orphan()
    label(one, kept.cloudID, { keep: 'true' })
    for (let i = 0; i < 2; i++) await one.sweep(graceSeconds)
    expect(await one.told()).toEqual([`protected ${kept.cloudID}`])
    return kept.cloudID
  }

  it('all labels are gone at once, our tags are read: the guard stops the sweep, and what was kept stays kept, and told (case I2)', async () => {
    const one = await cases.open(await open())
    const kept = await keepOne(one)
    bend(one, () => true, { labels: {} })
    for (let i = 0; i < 3; i++) expect((await one.sweep(graceSeconds)).guard).toEqual(mentions('tripped:', 'tags', '25 of 25'))
    expect(await one.told()).toContain(`protected ${kept}`)
    // Not even a person who lets the counts pass takes away what is known to protect.
    await overrideInventoryCheck(one.engine.context, root, { backend: 'local', reason: 'somebody took all labels off' })
    expect((await one.sweep(graceSeconds)).guard).toMatch(/^overridden by root/)
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds)
    expect(await one.told()).toEqual([`protected ${kept}`])
    expect(one.count('remove')).toBe(0)
  })

  it('of one alone: too few for the guard, and it stays kept as long as not one label of it is read (case I2)', async () => {
    const one = await cases.open(await open())
    const kept = await keepOne(one)
    bend(one, (id) => id === kept, { labels: {} })
    for (let i = 0; i < 3; i++)
      expect(await one.sweep(graceSeconds)).toMatchObject({ guard: 'passed', verdicts: { 'protected.labels-unreadable': 1 } })
    expect(await one.told()).toEqual([`protected ${kept}`])
    expect(one.count('remove')).toBe(0)
    // The twin: its labels are read, and the one that protected it was taken off by somebody.
    clear(one)
    label(one, kept, { keep: 'false' })
    await one.sweep(60)
    expect(await one.told()).toEqual([`orphan ${kept}`])
    await one.sweep(graceSeconds + 60)
    await one.gone(kept)
  })

  it('our own tags are gone with them, of 8 out of 14: the guard stops the sweep, and no finding is resolved (case I2)', async () => {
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
    // The twin: read again, they are what they were.
    clear(one)
    expect((await one.sweep(graceSeconds)).guard).toBe('passed')
    expect(await one.told()).toEqual(orphans)
  })

  it('a reader that shows none of the labels that we wrote shows none of a person’s either: nothing is taken back, whatever was told before (case I2)', async () => {
    const one = await cases.open(await open())
    for (let i = 0; i < 24; i++) await one.lease()
    const { cloudID, ...lease } = await one.lease()
    one.cloud.rearm(cloudID, 365 * 86_400_000)
    label(one, cloudID, { keep: 'true', team: 'x' })
    for (let i = 0; i < 2; i++) await one.sweep(graceSeconds)
    await one.deregister({ ...lease, cloudID })
    // What begins like our tags is still shown.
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
    // The twin: with its labels, and without the one that protects, it goes.
    clear(one)
    const { keep: _, ...rest } = one.cloud.get(cloudID)?.tags ?? {}
    one.cloud.setTags(cloudID, rest)
    for (let i = 0; i < 3; i++) await one.sweep(graceSeconds + 60)
    await one.gone(cloudID)
  })
})
