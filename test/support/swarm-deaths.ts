/**
 * A controller that dies at one call of an apply on a real Swarm. Repeating the apply must give the same result. The suite covers some
 * calls, the soak all.
 */
import { createSwarm, type EngineCalls, type EngineRequest } from '../../src/swarm/docker/index.ts'
import { freshSigningKey } from '../../src/swarm/records/keys.ts'
import { applyTest, changed, planTest, type Declared } from './swarm-apply.ts'
import { recordsOn, testContext, unrecorded } from './swarm-releases.ts'

/** Has no tasks, so nothing runs and hundreds of deaths take a minute. */
const release = (name: string): Declared => ({
  name,
  compose: `services:
  web: {image: "none:1", networks: [back], configs: [site], secrets: [token], deploy: {replicas: 0}}
  worker: {image: "none:1", networks: [back], deploy: {replicas: 0}}
networks: {back: {}}
configs: {site: {file: site}}
secrets: {token: {file: token}}
`,
  files: { site: 'content', token: 'secret-content' },
})
const nextOf = (first: Declared): Declared =>
  changed(changed(first, 'none:1', 'none:2'), 'site: {file', `site: {name: ${first.name}_site2, file`, { site: 'other' })

export interface Death {
  /** Of the first apply, or of a change with the history trimmed. */
  of: 'first' | 'change'
  /** Which call, from 1; before it is made, or after. */
  at: number
  when: 'before' | 'after'
}

const dyingAt = (engine: EngineCalls, death: Death): { engine: EngineCalls; reached: () => boolean } => {
  let calls = 0
  const dead = (): Promise<never> => Promise.reject(new Error('the controller is dead'))
  return {
    reached: () => calls >= death.at,
    engine: {
      async call<T>(request: EngineRequest) {
        calls++
        if (calls > death.at || (calls === death.at && death.when === 'before')) return dead()
        const answer = await engine.call<T>(request)
        return calls === death.at ? dead() : answer
      },
    },
  }
}

/** @returns null if there is no such call, otherwise the violation or '' */
export const playDeath = async (engine: EngineCalls, name: string, death: Death): Promise<string | null> => {
  const key = freshSigningKey()
  const controllerId = `c-${name}`
  const declared = release(name)
  const context = await testContext(engine, { key, controllerId })
  if (death.of === 'change') await applyTest(context, declared)
  const then = death.of === 'change' ? nextOf(declared) : declared
  const dying = dyingAt(engine, death)
  await applyTest({ ...context, swarm: createSwarm(dying.engine) }, then, { historyMax: 1 })
  const wrong: string[] = []
  const check = (holds: boolean, what: string): void => void (holds || wrong.push(what))
  const own = async (): Promise<string[]> => (await unrecorded(context)).filter((one) => one.includes(`${name}_`))
  if (dying.reached()) {
    check((await own()).length === 0, `unrecorded at its death: ${(await own()).join(', ')}`)
    const again = await applyTest({ ...context, epoch: 2 }, then, { historyMax: 1 })
    check(again.kind === 'deployed' || again.kind === 'unchanged', `the next apply: ${JSON.stringify(again)}`)
    check((await own()).length === 0, `unrecorded after the next apply: ${(await own()).join(', ')}`)
    const plan = await planTest(context, then)
    check(plan.sync === 'synced', 'it is not synced')
    check(
      plan.plan.entries.every((one) => ['unchanged', 'delete', 'kept'].includes(one.action)),
      `its plan: ${JSON.stringify(plan.plan.entries)}`,
    )
    const { releases, poison } = await recordsOn(context)
    const found = releases.filter((one) => one.release === name)
    check(found.length === 1 && found[0]?.doubts.length === 0, `its records: ${JSON.stringify(found.map((one) => one.doubts))}`)
    // Others' records are signed with keys that this one does not know.
    const spoiled = poison.filter((one) => one.uid === found[0]?.uid)
    check(spoiled.length === 0, `poison: ${JSON.stringify(spoiled)}`)
  }
  return wrong.length === 0 ? (dying.reached() ? '' : null) : `death ${death.when} call ${death.at} of the ${death.of}: ${wrong.join('; ')}`
}
