/** `leasehold/provider`: what a provider in another package is written with. `docs/reference/provider-contract.md` explains it. */
import type { Conformance } from './conformance/suite.ts'

export * from '../providers/contract.ts'
export { contractVersion, type ProviderDescriptor, type ProviderOptions, type ProviderPackage } from '../providers/registry.ts'
export type { ScopeId } from '../model/ids.ts'
export { isDirect } from '../model/direct/labels.ts'
export { oneMember } from '../model/removal/topology.ts'
export { readTagSettings, tagWarnings, withBackendTags, type TagRules, type TagSettings } from '../providers/cloud/backend-tags.ts'
export { checksOf } from '../providers/cloud/checks.ts'
export { bootFailure, CloudError, failedReadiness, listingFailure, rejection, wasRefused } from '../providers/cloud/errors.ts'
export { execDoor, runExecDoor, type Exec, type ExecAccess, type ExecChannel } from '../providers/cloud/exec.ts'
export { connectionProblem, outboundAgent, outboundFetch } from '../providers/cloud/outbound.ts'
export { listCell, pagesOf } from '../providers/cloud/pages.ts'
export { cloudBackends, cloudProvider } from '../providers/cloud/provider.ts'
export { retryRead } from '../providers/cloud/retry.ts'
export { readSettings } from '../providers/cloud/settings.ts'
export { attemptTags, labelsOf, ownershipOf } from '../providers/cloud/tags.ts'
export { cloudInit, workFolder } from '../providers/cloud/user-data.ts'
export type { ConformanceTraits, ConformanceWorld } from './conformance/world.ts'

/** Loads the conformance suite. Call it from a Vitest test file; the rest of this module does not need Vitest. */
export const loadConformance = async (): Promise<Conformance> => (await import('./conformance/suite.ts')).providerConformance
