/** The requests of a lease's holder. The pipelines do the rest of the work. */
export { createLease, putLease, type Created, type CreateInput } from './create.ts'
export { extendLease } from './extend.ts'
export { addLabels } from './labels.ts'
export { createHeartbeat } from './heartbeat.ts'
export { accessTo, getLease, listLeaseFields, listLeases, resolveForStop, settledLease, type ListInput } from './find.ts'
export { cancelCreate, releaseLease, type CanceledCreate, type ReleaseInput } from './release.ts'
export { resolveLease } from './name.ts'
