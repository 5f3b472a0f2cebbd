/** `doctor` without a coordinator: checks credentials, permissions, and that claims and boxes agree. It changes no box, claim or lease. */
import { redact } from '../../lib/redact.ts'
import { directChecks } from '../../model/direct/doctor.ts'
import { stopCommand } from '../../model/direct/overdue.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { scopeOf } from '../backends/account.ts'
import { providerNamed } from '../admin/backends/backends.ts'
import { defaultProject } from '../admin/access/bootstrap.ts'
import {
  checkAccount,
  checkFreezes,
  checkInstallation,
  checkPolicyLabels,
  checkProvider,
  checkRemovals,
  healthCheck,
} from '../admin/health/doctor.ts'
import { failingBackends } from '../admin/health/failing-backends.ts'
import { expiredBoxes, isClaimedElsewhere } from './auto-cleanup.ts'
import { placesOf, type DirectPlace } from './backends.ts'
import { cleanupDirect } from './cleanup.ts'
import type { DirectRuntime } from './runtime.ts'

/** Whether `check` only repeats the cause of a sign-in error. A provider may move the error's last sentence into its remedy. */
const repeats = (check: DoctorCheck, signIn: DoctorCheck): boolean => {
  const [one, other] = [check, signIn].map(({ message }) => message.replace(/^backend \S+: /, '')) as [string, string]
  return check.level === 'error' && signIn.level === 'error' && (one.includes(other) || other.includes(one))
}

const checkBackend = async ({ context }: DirectRuntime, place: DirectPlace): Promise<DoctorCheck[]> => {
  const name = `${place.provider}: credentials`
  const backend = `backend ${defaultProject}/${place.name}`
  const { isEngine } = providerNamed(context, place.provider)
  if (isEngine && place.problem !== undefined)
    return [{ name: `${place.provider}: engine`, level: 'error', message: place.problem, remedy: null }]
  if (isEngine) return checkProvider(context, [{ ...place, project: defaultProject }])
  const account = await scopeOf(providerNamed(context, place.provider), JSON.parse(place.config) as Record<string, unknown>)
  const credentials: DoctorCheck =
    account.kind === 'known'
      ? { name, level: 'ok', message: `${backend}: authenticated to ${account.scope}`, remedy: null }
      : {
          name,
          level: 'error',
          message: `${backend}: ${redact(account.error)}`,
          remedy: "fix this error, usually in the backend's credentials or settings, then run doctor again",
        }
  const checks = await checkProvider(context, [{ ...place, project: defaultProject }])
  const changed = account.kind === 'known' ? await checkAccount(context, { ...place, project: defaultProject }) : []
  return [credentials, ...changed, ...checks.filter((check) => !repeats(check, credentials))]
}

/** Only a create clears a failure. An error would therefore block a script that runs `doctor` before each lease, so these are warnings. */
const checkHealth = async ({ context }: DirectRuntime, places: readonly DirectPlace[]): Promise<DoctorCheck[]> => {
  const now = await context.store.now()
  const failing = await context.store.read((session) => failingBackends(session, context, defaultProject, now))
  return failing
    .filter(({ backend }) => places.some(({ name }) => name === backend))
    .map((one): DoctorCheck => Object.assign(healthCheck(one), { level: 'warning' }))
}

/**
 * @param provider only this one, even if it was never used from here
 * @throws LeaseholdError bad_request for an unknown provider
 */
export const doctorDirect = async (runtime: DirectRuntime, provider: string | undefined): Promise<DoctorCheck[]> => {
  const { context, actor } = runtime
  const places = await placesOf(runtime, provider)
  const backends = await Promise.all(places.map((place) => checkBackend(runtime, place)))
  const report = await cleanupDirect(runtime, { mode: 'report', provider, waitMs: 0, confirmed: [] })
  // The report names a failed read. A box may wait then, so no advice names cleanup.
  const mayWait = (await expiredBoxes(runtime, 0).catch(() => null))?.waiting.length !== 0
  const stopOf = (leaseID: string): string => stopCommand([{ leaseID, isClaimedElsewhere: isClaimedElsewhere(runtime, leaseID) }])
  const retry = mayWait ? '"leasehold stop ID" for each of these leases' : '"leasehold cleanup"'
  const records = await context.store.read(async (session) => {
    const installation = await checkInstallation(session, actor)
    // Nothing retries a direct removal in the background.
    const removals = (await checkRemovals(session, null)).map((check) =>
      check.level === 'ok'
        ? check
        : Object.assign(check, { remedy: `fix the cause, then run ${retry}; "leasehold admin removals list" shows each next step` }),
    )
    return [...removals, await checkFreezes(session, actor, installation.level !== 'error'), installation]
  })
  const signIns = backends.flat().filter(({ name }) => /: (?:credentials|account|engine)$/.test(name))
  const checks = directChecks(report, { stopOf, mayWait })
  const boxes = checks.filter((check) => check.name !== 'inventory' || !signIns.some((signIn) => repeats(check, signIn)))
  return [...backends.flat(), ...(await checkHealth(runtime, places)), ...checkPolicyLabels(context), ...boxes, ...records]
}
