/** Compares the caller's effective permissions with the `full` role. Azure has no dry run, and every request here is a read. */
import type { DoctorCheck } from '../../model/wire/index.ts'
import { tagWarnings } from '../cloud/backend-tags.ts'
import { checksOf } from '../cloud/checks.ts'
import { hasCode } from '../cloud/errors.ts'
import { allPages } from '../cloud/pages.ts'
import { listPages, type Arm } from './client.ts'
import { sourceOf } from './credentials.ts'
import { neededActions } from './policy.ts'
import { checkQuotas, checkRegistration } from './quota.ts'

const { ok, problem, failed, unchecked, openSsh } = checksOf('azure')

interface Permission {
  actions?: string[]
  notActions?: string[]
}

const matches = (patterns: readonly string[] | undefined, action: string): boolean =>
  (patterns ?? []).some((pattern) => new RegExp(`^${pattern.replace(/[^\w*/]/g, '\\$&').replaceAll('*', '.*')}$`, 'i').test(action))

const checkScope = async (arm: Arm, scope: string, needed: readonly string[]): Promise<DoctorCheck> => {
  const name = `permissions on ${scope.slice(scope.lastIndexOf('/') + 1)}`
  try {
    const granted = await allPages(listPages<Permission>(arm, `${scope}/providers/Microsoft.Authorization/permissions`))
    const missing = needed.filter((action) => !granted.some((one) => matches(one.actions, action) && !matches(one.notActions, action)))
    if (missing.length === 0)
      return ok(name, 'the assigned roles allow every action; locks, deny assignments and Azure Policy were not checked')
    return problem('error', name, `missing permissions: ${missing.join(', ')}`, 'assign the full role from "leasehold backend policy"')
  } catch (error) {
    if (scope !== arm.group || !hasCode(error, /^ResourceGroupNotFound$/)) return failed(name, error)
    const remedy = `run "az group create --name ${arm.config.resourceGroup} --location ${arm.location}", or let the first lease create it`
    return problem('warning', name, 'the resource group does not exist, so permissions were not checked', remedy)
  }
}

const checkExists = (arm: Arm, id: string): Promise<DoctorCheck[]> =>
  arm.send('get', id).then(
    () => [],
    (error: unknown) => [
      hasCode(error, /NotFound$/)
        ? problem('error', 'network', `${id} does not exist`, "correct the backend's subnets or securityGroups")
        : unchecked('network', error),
    ],
  )

/** @param hurried has an earlier deadline, for the slow reads */
export const checkBackend = async (
  arm: Arm,
  hurried: Arm,
  identify: () => Promise<string>,
  policyLabels?: readonly string[],
): Promise<DoctorCheck[]> => {
  const { config } = arm
  let account: string
  try {
    account = await identify()
  } catch (error) {
    return [failed('account', error)]
  }
  const checks = await Promise.all([
    ...neededActions(config).map(([scope, actions]) => checkScope(arm, scope, actions)),
    ...['Microsoft.Compute', 'Microsoft.Network'].map((name) =>
      checkRegistration(arm, name).catch((error: unknown) => unchecked(name, error)),
    ),
    checkQuotas(hurried).catch((error: unknown) => unchecked('quota', error)),
    ...[...config.subnets, ...config.securityGroups].map((entry) => checkExists(arm, entry.replace(/^[^/]*/, ''))),
  ])
  const stopped = 'without a coordinator or cleanup, an expired VM only powers off, and Azure still bills it in full'
  return [
    ok('account', `signed in to ${account} through ${sourceOf(config)}`),
    ...checks.flat(),
    ...tagWarnings(checksOf('azure'), config, policyLabels),
    ...(config.backstopIdentity === null
      ? [problem('warning', 'backstop', stopped, 'set backstopIdentity, so that it deallocates itself')]
      : []),
    ...(config.securityGroups.length === 0 && !config.privateAddress ? openSsh(config.sshCidrs) : []),
  ]
}
