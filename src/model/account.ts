/** The message for a resource that is in a different account than its backend's credentials. */
export const otherAccount = (reached: string, scope: string): string =>
  scope.startsWith('docker:')
    ? `the responding Docker Engine is ${reached}, but the box belongs to ${scope}`
    : `the backend's credentials are for account ${reached}, but the resource is in account ${scope}`

export const restoreCredentialsText = (scope: string): string =>
  scope.startsWith('docker:')
    ? `start the Engine ${scope} again; if it was reset, run "leasehold backend update NAME --set host=HOST" with the same host`
    : `restore the backend's credentials and its access to ${scope}`

/**
 * Whether an update may move a backend to another scope. Naming an Engine's host again accepts the Engine that is there now. Earlier boxes
 * keep their scope, so none counts as deleted.
 */
export const acceptsNewScope = (update: { isEngine: boolean; namesHost: boolean; hostBefore: unknown; hostAfter: unknown }): boolean =>
  update.isEngine && update.namesHost && update.hostAfter === update.hostBefore

export const forgetAdvice = 'If the Engine was reset, "leasehold cleanup --forget-reset" forgets its earlier boxes'

export const closeCommand = (id: string): string => `leasehold admin removals close ${id} --reason TEXT`

/** Closing comes last, because it leaves a machine running if the account still exists. */
export const lostAccountText = (id: string): string =>
  `Restore access to the account. Only if the account is gone for good, run "${closeCommand(id)}"`

export interface NamedBackend {
  project: string
  name: string
}

export const projectFlag = (project: string): string => (project === 'default' ? '' : ` --project ${project}`)

export const removeBackendCommand = ({ project, name }: NamedBackend): string => `leasehold backend remove ${name}${projectFlag(project)}`

export const moveBackendCommand = ({ project, name }: NamedBackend): string =>
  `leasehold backend update ${name}${projectFlag(project)} --new-account`

export const accountChangedText = ({ name }: NamedBackend, reached: string, scope: string): string =>
  `backend "${name}" belongs to account ${scope}, but now reaches ${reached}`

export const accountChangedRemedy = (backend: NamedBackend): string =>
  `restore access to the original account or, if it was replaced for good, run "${moveBackendCommand(backend)}"`

/** The time that replicas need to publish which backends they serve. */
const handOverMs = 10_000

/** Whether a create fails because its backend reaches another account. Another replica first gets the time to take it over. */
export const failsInOtherAccount = ({ otherReplicas, ageMs }: { otherReplicas: number; ageMs: number }): boolean =>
  otherReplicas === 0 || ageMs >= handOverMs

/** Whether the backend was removed or has moved away from this account. One that has not recorded its account yet has not moved. */
export const hasLeftAccount = (backend: { scope: string | null } | undefined, scope: string): boolean =>
  backend === undefined || (backend.scope !== null && backend.scope !== scope)
