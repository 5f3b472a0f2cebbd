/**
 * Which backends this replica leaves to others. Replicas on different machines may lack a provider or its credentials. While several run, each
 * reads every backend's account and publishes the backends that it can serve.
 */
import { errorText } from '../../lib/redact.ts'
import { leftToOthers, servedBy, withServed, type ReplicaSettings } from '../../model/settings/replica.ts'
import type { Config } from '../../providers/contract.ts'
import { listBackends, type BackendRow } from '../../store/backends.ts'
import { liveSettings, setReplicaSettings } from '../../store/replicas.ts'
import { scopeOf } from '../backends/account.ts'
import type { EngineContext } from '../context.ts'
import { periodic, type Periodic } from '../pipeline/periodic.ts'
import { lockMs } from '../pipeline/index.ts'

const refreshEveryMs = 2_000
const probeEveryMs = 60_000

export interface ServedBackends extends Pick<Periodic, 'runDue' | 'stop'> {
  /** As `project/name`. */
  skipped: () => readonly string[]
  /** Resolves when the accounts that were due have been read and the result is published. */
  refresh(): Promise<void>
  /** Resolves when it is known what the other replicas serve. */
  start(): Promise<void>
}

export const createServedBackends = (context: EngineContext, settings: ReplicaSettings): ServedBackends => {
  const { store, replicaId, log } = context
  const probes = new Map<string, { config: string; nextAt: number; serves: boolean | undefined }>()
  let skipped: readonly string[] = []
  let logged = ''
  let published = '[]'

  const probe = async (backend: BackendRow, now: number): Promise<void> => {
    const id = `${backend.project}/${backend.name}`
    const last = probes.get(id)
    if (last?.config === backend.config && last.nextAt > now) return
    const current = { config: backend.config, nextAt: now + probeEveryMs, serves: last?.serves }
    probes.set(id, current)
    const provider = context.providers.get(backend.provider)
    const answer = provider && (await scopeOf(provider, JSON.parse(backend.config) as Config))
    current.serves = answer !== undefined && answer.kind !== 'unknown' && answer.scope === (backend.scope ?? answer.scope)
  }

  /** @returns the backends to probe: none for a replica that is alone */
  const exchange = async (now: number): Promise<BackendRow[]> => {
    const others = (await store.read((session) => liveSettings(session, now - lockMs))).filter(({ id }) => id !== replicaId)
    const own = [...probes].flatMap(([id, { serves }]) => (serves ? [id] : []))
    const theirs = others.map((other) => servedBy(other.settings))
    skipped = leftToOthers(own, theirs)
    const unreachable = skipped.filter((id) => probes.get(id)?.serves === false).join(', ')
    if (unreachable !== logged && unreachable !== '') log.warn({ backends: unreachable }, 'leaving backends to other replicas')
    logged = unreachable
    const text = JSON.stringify(own)
    if (text !== published) await store.write((tx) => setReplicaSettings(tx, replicaId, withServed(settings, own)))
    published = text
    return others.length === 0 ? [] : store.read((session) => listBackends(session, null))
  }

  const refresh = async (): Promise<void> => {
    const now = await store.now()
    const before = JSON.stringify([...probes])
    await Promise.all((await exchange(now)).map((backend) => probe(backend, now)))
    if (JSON.stringify([...probes]) !== before) await exchange(now)
  }
  const task = periodic({
    everyMs: refreshEveryMs,
    work: refresh,
    onError: (error) => log.warn({ error: errorText(error) }, 'could not check which backends this replica serves'),
  })

  return {
    skipped: () => skipped,
    refresh,
    async start() {
      if (store.dialect === 'sqlite') return
      await exchange(await store.now())
      task.start()
      void task.tick()
    },
    runDue: async (now) => store.dialect !== 'sqlite' && task.runDue(now),
    stop: task.stop,
  }
}
