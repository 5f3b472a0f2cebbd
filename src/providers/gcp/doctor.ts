/** Asks Google which permissions the credentials have. No request here can change anything. */
import { errorText } from '../../lib/redact.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { tagWarnings } from '../cloud/backend-tags.ts'
import { checksOf } from '../cloud/checks.ts'
import type { CallContext, DoctorContext } from '../contract.ts'
import type { Gcp, Request } from './client.ts'
import { imagePath } from './create.ts'
import { managesRule, readRule } from './network.ts'
import { fullPermissions } from './policy.ts'
import { preflight } from './preflight.ts'
import { briefDuration } from '../../lib/duration.ts'
import { lifetimeMarginSeconds } from '../../model/direct/lifetime.ts'

const { ok, problem, failed, openSsh } = checksOf('gcp')

const checkPermissions = async (
  gcp: Gcp,
  name: string,
  { service, path, wanted, remedy }: { service: NonNullable<Request['service']>; path: string; wanted: string[]; remedy: string },
  context: CallContext,
): Promise<DoctorCheck> => {
  const permission = 'testIamPermissions'
  try {
    const request = { permission, service, method: 'POST', path: `${path}:${permission}`, body: { permissions: wanted } } as const
    const { permissions = [] } = await gcp.send<{ permissions?: string[] }>(request, context)
    const missing = wanted.filter((one) => !permissions.includes(one))
    return missing.length === 0
      ? ok(name, `all needed permissions on ${path} are granted`)
      : problem('error', name, `missing permissions on ${path}: ${missing.join(', ')}`, remedy)
  } catch (error) {
    const message = `the permissions on ${path} could not be checked: ${errorText(error)}`
    return problem('warning', name, message, `run "gcloud services enable ${service}.googleapis.com", then doctor again`)
  }
}

const checkImage = async (gcp: Gcp, context: CallContext): Promise<DoctorCheck> => {
  const { image, types } = gcp.config
  const { name } = await gcp.send<{ name: string }>({ permission: 'compute.images.get', path: imagePath(image, types[0] ?? '') }, context)
  return ok('image', `${image} is ${name}`)
}

const unguarded = problem(
  'warning',
  'guard',
  `no guardServiceAccount is set, so an expired machine runs until a cleanup, or until Compute Engine stops or deletes it ${briefDuration(lifetimeMarginSeconds * 1000)} after its TTL`,
  "create a service account for the guard, and set the backend's guardServiceAccount",
)

const checkGuard = async (gcp: Gcp, context: DoctorContext): Promise<DoctorCheck> => {
  const email = gcp.config.guardServiceAccount
  if (email === null && context.isDirect) return unguarded
  if (email === null) return ok('guard', 'no guardServiceAccount is set, so direct machines have no guard; brokered ones need none')
  const remedy = 'grant roles/iam.serviceAccountUser on that service account'
  const path = `projects/-/serviceAccounts/${email}`
  return checkPermissions(gcp, 'guard', { service: 'iam', path, wanted: ['iam.serviceAccounts.actAs'], remedy }, context)
}

/** The default network comes with a rule that opens port 22 on all its machines. */
const checkSsh = async (gcp: Gcp, context: CallContext): Promise<DoctorCheck[]> => {
  const { config } = gcp
  if (config.privateAddress || !managesRule(config)) return []
  const open = openSsh(config.sshCidrs)
  if (open.length > 0 || config.network !== 'default') return open
  const rule = await readRule(gcp, 'default-allow-ssh', context)
  const message = 'the firewall rule default-allow-ssh opens port 22 to all addresses, whatever sshCidrs says'
  return rule?.sourceRanges?.includes('0.0.0.0/0') && !rule.disabled
    ? [problem('warning', 'ssh', message, 'delete that rule, or use another network')]
    : []
}

export const checkBackend = async (open: () => Promise<Gcp>, context: DoctorContext): Promise<DoctorCheck[]> => {
  let gcp: Gcp
  try {
    gcp = await open()
  } catch (error) {
    return [failed('project', error)]
  }
  const remedy = 'grant the full role from "leasehold backend policy"'
  const project = { service: 'cloudresourcemanager', path: gcp.root, wanted: fullPermissions(gcp.config), remedy } as const
  const checks = await Promise.all([
    checkPermissions(gcp, 'permissions', project, context),
    checkImage(gcp, context).catch((error: unknown) => failed('image', error)),
    checkGuard(gcp, context),
    preflight(gcp, context),
    checkSsh(gcp, context).catch((error: unknown) => failed('ssh', error)),
  ])
  return [
    ok('project', `signed in to project ${gcp.config.project}`),
    ...checks.flat(),
    ...tagWarnings(checksOf('gcp'), gcp.config, context.policyLabels),
  ]
}
