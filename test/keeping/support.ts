/** Steps that the tests of the keep rule share. */
import { addHold, discardKept, getKeeping } from '../../src/engine/admin/index.ts'
import { explainKey } from '../../src/engine/explain/index.ts'
import { releaseLease } from '../../src/engine/leases/index.ts'
import { drain } from '../support/drain.ts'
import { root } from '../support/engine.ts'
import { until } from '../support/until.ts'

export const never = new AbortController().signal
export const short = { ttlSeconds: 600, idleTimeoutSeconds: 600 }
export const priced = { prices: { default: 0.5 }, currency: 'USD' }
export const codes = async (e) => (await e.findings()).map(({ code }) => code).toSorted()
export const events = (e, code) => e.store.read(({ db }) => db.selectFrom('events').select('message').where('code', '=', code).execute())
export const holdLease = (e, { id }) => addHold(e.engine.context, root, { targetType: 'lease', targetID: id, reason: 'wanted' })
export const retain = (e, { id }) => releaseLease(e.engine.context, root, id, { delete: false })
/** A part of an explanation's forecast: its first sentence, the later ones, or its steps. */
export const answer = async (e, key, part = 'result') => {
  const { forecast, next } = await explainKey(e.engine.context, root, key, never)
  if (part === 'next') return (forecast?.next ?? next).map(({ command, text }) => (command === null ? text : `${command}  # ${text}`))
  const summary = forecast?.summary ?? []
  return part === 'result' ? summary.slice(0, 1) : summary.slice(1)
}
export const reportOnly = (e) => {
  const settings = e.engine.context.sweepSettings
  e.engine.context.sweepSettings = (name) => ({ ...settings(name), mode: { value: 'report', origin: 'test' } })
}
/** Makes the box an orphan like that of a lost response, of which no id was recorded. */
export const forgetCreate = async (e, { lease }) => {
  await e.abandon(lease)
  const unrecorded = { outcome: 'absent', kind: null, native_id: null, immutable_id: null, facts: null, members: null }
  await e.store.write(({ db }) => db.updateTable('attempts').set(unrecorded).execute())
}
/** Replaces methods of the engine's only provider. @returns a function that undoes that */
export const wrapProvider = (e, methodsFor) => {
  const { providers } = e.engine.context
  const [real] = providers.values()
  providers.set(real.name, { ...real, ...methodsFor(real) })
  return () => providers.set(real.name, real)
}
export const discardNow = async ({ engine: { context } }, key, actor = root) => {
  const { fingerprint } = await getKeeping(context, actor, key, never)
  return discardKept(context, actor, key, { fingerprint, reason: 'seen' }, never)
}
/** Runs a manual engine until a command that waits for it, such as `sweep`, has ended. */
export const whileDraining = async (e, running) => {
  let hasEnded = false
  const ended = running.finally(() => {
    hasEnded = true
  })
  await until(async () => {
    await drain(e.engine)
    return hasEnded
  }, 'the command has ended')
  return ended
}
