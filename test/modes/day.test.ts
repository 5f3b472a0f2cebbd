/** The same random day in both modes. Every difference must be a known one, and each must occur. `LEASEHOLD_DAY_SEED` picks another day. */
import { createHash } from 'node:crypto'
import { expect, it } from 'vitest'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { modes, openComputer, slow } from './world.ts'

const seed = process.env.LEASEHOLD_DAY_SEED ?? '1'

const foreignStop = '`stop ID` from another repository'
/** A box's states are in the order of `modes`. */
const differences = {
  'A lease with `--keep` reaches its expiry': (box, [direct]) => box.isKept && direct !== 'gone',
  'The client dies during a command': (box, [direct]) => box.lostClient && direct !== 'gone',
  'A held lease expires': (box, [direct, coordinator]) => box.isHeld && direct === 'stopped' && coordinator !== 'gone',
  'A lease expires': (box, [direct, coordinator]) => !box.isHeld && direct === 'stopped' && coordinator === 'gone',
}

withDocker('a random day', () =>
  it(`has the same boxes in both modes (seed ${seed})`, { timeout: 3 * slow.timeout }, async () => {
    const engine = await dockerEngine()
    const computers = [await openComputer(modes[0], engine), await openComputer(modes[1], engine)]
    const both = (work) => Promise.all(computers.map(work))
    const [log, seen, live, expired] = [[], new Set(), new Map(), new Map()]
    let draws = 0
    const pick = (list) => {
      draws += 1
      return list[createHash('sha256').update(`${seed} ${draws}`).digest().readUInt32BE() % list.length]
    }
    const same = async (line, from) => {
      const results = await both(({ cli }) => cli(line, from))
      log.push(`${from}: ${line}: ${results[0].status}`)
      expect(results[0].status, [...log, ...results.map(({ err }) => err)].join('\n')).toBe(results[1].status)
      return results[0].status === 0 ? results : null
    }
    const create = async (flags, from) => {
      const results = await same(`warmup --slug box${draws} --json${flags}`, from)
      if (!results) return
      const [direct, other] = results.map(({ out }) => JSON.parse(out))
      expect([direct.slug, direct.keep], log.join('\n')).toEqual([other.slug, other.keep])
      live.set(direct.slug, { ...live.get(direct.slug), slug: direct.slug, from, isKept: direct.keep })
    }
    const discard = async ({ slug, isHeld }) => {
      if (isHeld) await same(`hold remove ${slug}`, 'a')
      await both(({ cli }) => cli(`stop ${slug} --reclaim`))
      live.delete(slug)
    }
    const actions = {
      create: (from) => create('', from),
      reuse: (from) => create(` --reuse ${pick(['dev', 'ci'])}`, from),
      keep: (from) => create(` --reuse ${pick(['dev', 'ci'])} --keep`, from),
      async hold(from, box) {
        box.isHeld = !box.isHeld
        await same(box.isHeld ? `hold add ${box.slug} --reason evidence` : `hold remove ${box.slug}`, from)
      },
      async extend(from, box) {
        // A stopped box has no backstop or guard that could take the time.
        if (await same(`ssh ${box.slug} -- true`, box.from)) await same(`extend ${box.slug} --by 1h`, from)
      },
      enter: (from, box) => same(`run --id ${box.slug} -- true`, from),
      pause() {
        // No sum of these comes within ten minutes before a deadline.
        const minutes = pick([19, 200])
        log.push(`${minutes} minutes`)
        return both(({ pass }) => pass(minutes))
      },
      reboot: () => both(({ reboot }) => reboot()),
      async crash(_, box) {
        box.lostClient = true
        await both(async ({ begin }) => (await begin(`--id ${box.slug}`, box.from)).kill())
      },
      async stop(from, box) {
        if (box.isHeld) return discard(box)
        if (from === box.from) return same(`stop ${box.slug}`, from)
        expect(await both(async ({ cli }) => (await cli(`stop ${box.slug}`, from)).status)).toEqual([2, 0])
        seen.add(foreignStop)
        return discard(box)
      },
      async stopByName(from) {
        const name = pick(['dev', 'ci'])
        const { status, out } = await computers[1].cli(`status ${name} --json`)
        const box = status === 0 && live.get(JSON.parse(out).slug)
        if (box && !box.isHeld) await same(`stop --reuse ${name}`, from)
      },
    }
    const compare = async () => {
      const [found, leases] = [await both(({ boxes }) => boxes()), await computers[1].json('list')]
      for (const box of live.values()) {
        const states = found.map((boxes) => boxes[box.slug] ?? 'gone')
        const lease = leases.find(({ slug }) => slug === box.slug)
        if (lease.cleanup.state === 'none' || lease.state === 'released') {
          expect(states[0], [...log, box.slug].join('\n')).toBe(states[1])
          if (states[0] === 'gone') live.delete(box.slug)
          continue
        }
        const row = Object.keys(differences).find((one) => differences[one](box, states))
        expect(row, [...log, box.slug, ...states].join('\n')).toBeDefined()
        seen.add(row)
        live.delete(box.slug)
        // Such a box may live on in one mode, so the days would part.
        if (box.isKept || box.lostClient) await discard(box)
        else {
          expect(await same(`run --id ${box.slug} -- true`, box.from)).toBeNull()
          expired.set(box.slug, box)
        }
      }
    }

    const isComplete = () => seen.size > Object.keys(differences).length && Object.keys(actions).every((name) => log.includes(name))
    for (let step = 0; step < 60 || !isComplete(); step += 1) {
      expect(step, `the day showed only: ${[...seen].join('; ')}`).toBeLessThan(300)
      const name = pick(live.size < 3 ? ['create', 'create', 'reuse', 'reuse', 'keep'] : Object.keys(actions))
      log.push(name)
      await actions[name](pick(['a', 'b']), pick([...live.values()]))
      await compare()
    }
    for (const box of live.values()) await actions.enter(box.from, box)
    await both(({ pass }) => pass(600))
    await compare()
    await same('run -- true', 'a')
    const held = new Set([...expired.values()].filter(({ isHeld }) => isHeld).map(({ slug }) => slug))
    expect(await both(async ({ boxes }) => new Set(Object.keys(await boxes())))).toEqual([held, held])
  }),
)
