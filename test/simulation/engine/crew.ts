/** The engines of a world: started on one store, killed, stalled and replaced. */
import type { EngineContext, Log } from '../../../src/engine/context.ts'
import { createEngine, type Engine } from '../../../src/engine/engine.ts'
import { createHeartbeat } from '../../../src/engine/leases/index.ts'
import type { LimitPolicy } from '../../../src/model/sweep/limits.ts'
import type { SweepSettings } from '../../../src/model/settings/sweep.ts'
import type { Provider } from '../../../src/providers/contract.ts'
import type { Store } from '../../../src/store/store.ts'
import type { LyingCloud } from './cloud.ts'
import type { WorldDatabase } from './database.ts'
import { Life, MortalStore } from './life.ts'
import type { Chance } from './random.ts'
import type { Universe } from './universe.ts'
import type { Watch } from './watch.ts'

/** A deliberate defect in every engine's store, provider or process clock. */
export interface Mutant {
  store?: (store: Store) => Store
  provider?: (provider: Provider) => Provider
  monotonic?: 'runs' | 'stands'
  /** Limits that the engine uses instead of the configured ones. */
  limits?: LimitPolicy
  /** A defect in what the review queue alone sees. */
  reviewStore?: (store: Store) => Store
  /** A defect in what `explain` alone sees. */
  explain?: (context: EngineContext) => EngineContext
}

export interface Up {
  engine: Engine
  beat: ReturnType<typeof createHeartbeat>
}

interface Member {
  life: Life
  store: MortalStore
  /** Null while it starts. */
  up: Up | null
  buried: boolean
}

export interface Crew {
  /** Starts another engine. It is up once its first transactions have committed. */
  start(): Promise<void>
  living(): Life[]
  /** The context of an engine that is up, for reads that are no step of its life. */
  context(): EngineContext | undefined
  /** Sends a request to a running engine, which may never respond. @param refused called if the request is refused */
  ask(request: (up: Up) => Promise<unknown>, refused: () => void): void
  /** Cleans up after dead engines. @returns how many died since the last call */
  bury(): number
  /** Kills all engines at once. */
  end(): void
  stalls(): number
}

export interface Setting {
  database: WorldDatabase
  universe: Universe
  cloud: LyingCloud
  watch: Watch
  chance: Chance
  sweeps: (provider: string) => SweepSettings
  limits: LimitPolicy
  mutant: Mutant
  log: Log
}

export const makeCrew = ({ database, universe, cloud, watch, chance, sweeps, limits, mutant, log }: Setting): Crew => {
  const members: Member[] = []
  const living = (): Member[] => members.filter((one) => !one.life.dead)
  const begin = async (member: Member): Promise<void> => {
    const guarded = watch.guard(cloud.provider, member.life, () => member.store.who)
    const engine = await createEngine({
      store: member.store,
      providers: [mutant.provider?.(guarded) ?? guarded],
      log,
      version: 'test',
      watchClocks: false,
      sweepSettings: sweeps,
      limits: mutant.limits ?? limits,
    })
    member.store.who = engine.context.replicaId
    await engine.start()
    member.up = { engine, beat: createHeartbeat(engine.context) }
  }
  return {
    async start() {
      const life = new Life()
      const store = new MortalStore(mutant.store?.(database.store) ?? database.store, life, database.gate)
      const member: Member = { life, store, up: null, buried: false }
      members.push(member)
      begin(member).catch((error: unknown) => log.error({ error: String(error) }, 'an engine could not start'))
      await universe.drain()
    },
    living: () => living().map((one) => one.life),
    context: () => living().find(({ up }) => up !== null)?.up?.engine.context,
    ask(request, refused) {
      const ready = living().flatMap(({ up, life }) => (up === null || life.stalled ? [] : [up]))
      const up = ready.length > 1 && chance.chance(50) ? ready[1] : ready[0]
      if (up) void request(up).catch(refused)
    },
    bury() {
      const fresh = members.filter((one) => one.life.dead && !one.buried)
      for (const one of fresh) {
        one.buried = true
        // Either its pid shows other processes that it is dead, or it ran on another machine and its locks must expire.
        if (chance.chance(60)) database.run("update replicas set pid_start = 'gone' where id = ?", one.store.who)
      }
      return fresh.length
    },
    end() {
      for (const one of members) one.life.kill()
    },
    stalls: () => members.reduce((sum, one) => sum + one.life.stalls, 0),
  }
}
