import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { createSources, type Sources } from '../../../src/swarm/loop/sources.ts'
import { makeRepository, scratchFolder } from '../../support/git.ts'

let scratch: ReturnType<typeof scratchFolder>
beforeEach(() => void (scratch = scratchFolder()))
afterEach(() => scratch.remove())

const never = new AbortController().signal
const sourcesAt = (clock: { ms: number }): Sources =>
  createSources({ cache: join(scratch.folder, 'cache'), credentials: [], environment: process.env, monotonic: () => clock.ms })

describe('the sources of applications', { timeout: 60_000 }, () => {
  it('share one fetch among concurrent requests, and fetch again for a later one', async () => {
    const repository = makeRepository(join(scratch.folder, 'repo'))
    const first = repository.commit({ a: '1' })
    const clock = { ms: 0 }
    const sources = sourcesAt(clock)
    const answers = await Promise.all(Array.from({ length: 20 }, () => sources.fetch(repository.folder, 'main', never)))
    expect(new Set(answers)).toHaveLength(1)
    expect(answers[0]).toMatchObject({ ok: true, commit: first })
    const second = repository.commit({ a: '2' })
    clock.ms = 999
    expect(await sources.fetch(repository.folder, 'main', never)).toMatchObject({ commit: first })
    clock.ms = 1000
    expect(await sources.fetch(repository.folder, 'main', never)).toMatchObject({ commit: second })
  })

  it('use a fetch that began after a user’s request, shared among concurrent requests', async () => {
    const repository = makeRepository(join(scratch.folder, 'repo'))
    const first = repository.commit({ a: '1' })
    const clock = { ms: 0 }
    const sources = sourcesAt(clock)
    expect(await sources.fetch(repository.folder, 'main', never)).toMatchObject({ commit: first })
    const second = repository.commit({ a: '2' })
    clock.ms = 2
    const [one, two] = await Promise.all([1, 1].map((askedMs) => sources.fetch(repository.folder, 'main', never, askedMs)))
    expect(one).toMatchObject({ commit: second })
    expect(two).toBe(one)
    // Negative twin: a request without a freshness requirement shares that fetch too.
    expect(await sources.fetch(repository.folder, 'main', never)).toBe(one)
  })

  it('abort only the caller that cancels', async () => {
    const repository = makeRepository(join(scratch.folder, 'repo'))
    const commit = repository.commit({ a: '1' })
    const sources = sourcesAt({ ms: 0 })
    const leaver = new AbortController()
    const left = sources.fetch(repository.folder, 'main', leaver.signal)
    const stays = sources.fetch(repository.folder, 'main', never)
    leaver.abort(new Error('left'))
    await expect(left).rejects.toThrow('left')
    expect(await stays).toMatchObject({ ok: true, commit })
  })

  it('delete the cache of a repository that was unused at two consecutive checks', async () => {
    const [one, two] = ['one', 'two'].map((name) => {
      const repository = makeRepository(join(scratch.folder, name))
      repository.commit({ a: '1' })
      return repository.folder
    }) as [string, string]
    const sources = sourcesAt({ ms: 0 })
    await Promise.all([one, two].map((url) => sources.fetch(url, 'main', never)))
    const caches = (): number => readdirSync(join(scratch.folder, 'cache')).length
    expect(caches()).toBe(2)
    await sources.reclaim(new Set([one]))
    expect(caches()).toBe(2)
    // A cache that is needed again meanwhile is kept.
    await sources.reclaim(new Set([one, two]))
    await sources.reclaim(new Set([one]))
    expect(caches()).toBe(2)
    await sources.reclaim(new Set([one]))
    expect(caches()).toBe(1)
    expect(await sources.fetch(two, 'main', never)).toMatchObject({ ok: true })
  })
})
