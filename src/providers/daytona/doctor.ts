/** Checks the key, the snapshots and the gateway's host key. No request here can change anything. */
import type { DoctorCheck } from '../../model/wire/index.ts'
import { tagWarnings } from '../cloud/backend-tags.ts'
import { checksOf } from '../cloud/checks.ts'
import { gatewayKeys } from './access.ts'
import { describeKey, type Daytona } from './client.ts'
import { sizeOf } from './config.ts'
import { keyAdvice } from './errors.ts'
import { listing } from './read.ts'

const checks = checksOf('daytona')
const { ok, problem, failed } = checks

const checkKey = async ({ send, scope }: Daytona): Promise<DoctorCheck> => {
  const { permissions } = await describeKey(send)
  const missing = (['write:sandboxes', 'delete:sandboxes'] as const).filter((needed) => !permissions.includes(needed))
  return missing.length === 0
    ? ok('key', `the API key may create and delete sandboxes in ${scope}`)
    : problem('error', 'key', `the API key lacks ${missing.join(' and ')}`, keyAdvice)
}

const checkSnapshot = async ({ send }: Daytona, type: string): Promise<DoctorCheck> => {
  const { state, cpu, mem, disk } = await send('read', ({ snapshots }) => snapshots.getSnapshot(type))
  return state === 'active'
    ? ok('type', `snapshot ${type} has ${cpu} CPU, ${mem} GB of memory and ${disk} GB of disk`)
    : problem('error', 'type', `snapshot ${type} is ${state}`, "activate it in the Daytona dashboard, or change the backend's types")
}

const checkListing = async (daytona: Daytona): Promise<DoctorCheck> => {
  await listing(daytona).next()
  return ok('listing', 'sandboxes can be listed')
}

const checkGateway = async (daytona: Daytona): Promise<DoctorCheck> =>
  ok('gateway', `the SSH gateway must present ${(await gatewayKeys(daytona)).join(' or ')}`)

export const checkBackend = async (open: () => Promise<Daytona>, policyLabels?: readonly string[]): Promise<DoctorCheck[]> => {
  let daytona: Daytona
  try {
    daytona = await open()
  } catch (error) {
    return [failed('key', error)]
  }
  const named = (name: string, check: Promise<DoctorCheck>): Promise<DoctorCheck> => check.catch((error: unknown) => failed(name, error))
  const results = await Promise.all([
    named('key', checkKey(daytona)),
    named('listing', checkListing(daytona)),
    ...daytona.config.types.filter((type) => sizeOf(type) === null).map((type) => named('type', checkSnapshot(daytona, type))),
    named('gateway', checkGateway(daytona)),
  ])
  return [...results, ...tagWarnings(checks, daytona.config, policyLabels)]
}
