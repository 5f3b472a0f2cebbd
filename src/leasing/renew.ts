/** Renews a lease while its box is in use. */
import { heartbeatWarning, keepBeating } from '../client/heartbeat.ts'
import { hasEnded } from '../client/leases.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { BoxContext } from '../box/context.ts'

/** A retained box has no lease left to renew. @param onEnd called once, if a heartbeat finds that the lease has ended */
export const keepRenewing = ({ client, reporter }: BoxContext, lease: LeaseView, onEnd: (why: string) => void): { stop: () => void } =>
  hasEnded(lease) ? { stop() {} } : keepBeating(client, lease, onEnd, (error, last) => reporter.warn(heartbeatWarning(error, last)))
