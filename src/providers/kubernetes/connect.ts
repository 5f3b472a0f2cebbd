/** Connects to a pod with the caller's own credentials. */
import { accessSync, constants } from 'node:fs'
import { errorText } from '../../lib/redact.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { Exec, ExecAccess } from '../cloud/exec.ts'
import { connect } from './client.ts'
import { location } from './config.ts'
import { execIn } from './exec.ts'
import { livePod } from './update.ts'

const verifyMs = 120_000

const ifReadable = (file: string | undefined): string | null => {
  try {
    accessSync(file ?? '', constants.R_OK)
    return file ?? null
  } catch {
    return null
  }
}

export const connectToPod = async ({ target }: ExecAccess): Promise<Exec> => {
  const { scope = '', namespace = '', pod = '', uid = '', server = '', context = null, kubeconfig } = target
  const cluster = connect({ kubeconfig: ifReadable(kubeconfig), context, namespace, server })({ signal: AbortSignal.timeout(verifyMs) })
  try {
    await livePod(cluster, { scope: scope as ScopeId, location, kind: 'pod', nativeId: pod, immutableId: uid, facts: {} })
    return await execIn(await cluster.credentials(), pod, uid)
  } catch (error) {
    throw new Error(`cannot enter pod ${pod} with this machine's Kubernetes credentials: ${errorText(error)}`, { cause: error })
  }
}
