/**
 * The labels and the guard of a direct box. An Engine changes no label of a container, so those that move are a file (`model/direct/guard-files.ts`) in a small volume of
 * their own. The guard can read it there, the Engine can read it when the container has stopped, and it works with a read-only root. A command that empties its
 * working folder does not touch it.
 */
import { errorText } from '../../lib/redact.ts'
import { segment } from '../../lib/docker/client.ts'
import { isStatus } from '../../lib/docker/errors.ts'
import { currentLabels, guardFiles, guardState, labelLines, largestGuardFile } from '../../model/direct/guard-files.ts'
import { decideDirect } from '../../model/direct/table.ts'
import { labelTime } from '../../model/labels/index.ts'
import type { FoundResource, RelabelOutcome, RelabelRequest, CallContext } from '../contract.ts'
import type { Api } from './api.ts'
import { endingStatus, relabelScript, showScript } from './direct-scripts.ts'
import { closeIdleShell, takeShell } from './label-shell.ts'
import { type Box, labelsIn, stateOf } from './look.ts'
import { createReader } from './reader.ts'
import { tarEntries } from './tar.ts'
import { guardFolder, note, isUnstarted, states } from './words.ts'

type Sight = Pick<FoundResource, 'labels' | 'guard'>

const isGuarded = (box: Box): boolean => labelsIn(box)[note.guard] !== undefined

/** The small regular files of the guard's folder, by name; null if it cannot be read. */
const filesOf = async (api: Api, container: string, signal: AbortSignal): Promise<Map<string, string | null> | null> => {
  const wanted = new Set<string>([guardFiles.labels, guardFiles.status])
  const files = new Map<string, string | null>()
  try {
    const path = `/containers/${segment(container)}/archive`
    const answer = await api.client.stream({ method: 'GET', path, query: { path: `${guardFolder}/.` }, signal })
    for await (const { name, text } of tarEntries(answer as AsyncIterable<Buffer>, largestGuardFile)) {
      const plain = name.replace(/^\.?\//, '')
      if (wanted.has(plain)) files.set(plain, text)
      // A detached command's output follows, which can be large.
      else if (files.size === wanted.size && plain.includes('/out.')) break
    }
    return files
  } catch {
    signal.throwIfAborted()
    return null
  }
}

/** After this, the Engine reads the files. A shell that was left open may have lost its connection. */
const shellReadMs = 2000

/** The labels and status files of a running box; empty if they cannot be read from inside. */
const readInside = async (api: Api, container: string, signal: AbortSignal): Promise<string[]> => {
  try {
    const shell = await takeShell(api, container, signal)
    const result = await shell.run(showScript, [], AbortSignal.any([signal, AbortSignal.timeout(shellReadMs)]))
    shell.putBack()
    return result?.status === 0 ? result.output.split('\0') : []
  } catch {
    signal.throwIfAborted()
    return []
  }
}

/** The current labels of a direct box, which replace those from its creation in a read. Nothing for a brokered box. @throws on abort */
export const directSight = async (
  api: Api,
  box: Box,
  signal: AbortSignal,
  { readsRemains, isForHolder }: Pick<CallContext, 'readsRemains' | 'isForHolder'> = {},
): Promise<Sight> => {
  if (!isGuarded(box)) return {}
  const [created, state] = [labelsIn(box), stateOf(box)]
  const process = state === 'running' || state === 'paused' ? state : 'stopped'
  const isUnclear = process === 'stopped' && states[state] === 'exists'
  const sight = (labels: Record<string, string> | null, status: string | null): Sight => ({
    labels,
    guard: isUnclear ? { kind: 'unarmed', why: `the state of its container is ${state}` } : guardState({ process, labels, status }),
  })
  if (isForHolder && box.container?.State === 'running') {
    const [file = null, status = null] = await readInside(api, box.container.Id, signal)
    const labels = currentLabels(created, file)
    if (labels !== null) return sight(labels, status)
  }
  const readThrough = async (container: string): Promise<Sight> => {
    closeIdleShell(api, container)
    // An archive that is made while a file is replaced can come out torn.
    for (let tries = 2; ; tries--) {
      const files = await filesOf(api, container, signal)
      // Only the lack of both files shows that a box never ran: after a reboot, Podman calls every container `created`.
      if (files?.size === 0 && isUnstarted(state)) return sight(created, null)
      const labels = currentLabels(created, files?.get(guardFiles.labels) ?? null)
      if (labels !== null || tries === 1) return sight(labels, files?.get(guardFiles.status) ?? null)
    }
  }
  const existing = box.container ?? box.readers[0]
  if (box.container === null && box.guardVolume === null) return sight(created, null)
  if (existing) return readThrough(existing.Id)
  const reader = readsRemains ? await createReader(api, box, signal).catch(() => null) : null
  if (reader === null) return sight(null, null)
  try {
    return await readThrough(reader)
  } finally {
    await api.delete(`/containers/${reader}`, signal)
  }
}

/** Writes a direct box's new labels and wakes its guard. @throws if a call fails */
export const relabelBox = async (api: Api, box: Box, { labels, nowMs }: RelabelRequest, signal: AbortSignal): Promise<RelabelOutcome> => {
  if (!isGuarded(box)) return { kind: 'replaced', why: `${box.nativeId} is not a direct box` }
  const ended: RelabelOutcome = { kind: 'ended', why: `${box.nativeId} is no longer running` }
  if (box.container === null) return ended
  const asks = decideDirect(labels, nowMs).action === 'skip' ? 'ask' : ''
  const words = [labelTime(nowMs), labelLines({ ...labelsIn(box), ...labels }), asks]
  let failure: string
  try {
    const shell = await takeShell(api, box.container.Id, signal)
    const result = await shell.run(relabelScript, words, signal)
    // The end of the command writes the labels again.
    if (labels.state === 'running') shell.putBack()
    else shell.close()
    if (result?.status === 0) return { kind: 'moved', guardIsArmed: result.output === 'armed\n' }
    if (result?.status === endingStatus) return ended
    failure = result ? `status ${result.status} ${result.output.slice(0, 300)}`.trim() : 'its shell ended without an answer'
  } catch (error) {
    if (!isStatus(error, 404, 409, 500)) throw error
    failure = errorText(error)
  }
  // A box that stops kills the script too, and the Engine may notice the stop a moment later.
  const runs = (await api.container(box.container.Id, signal))?.State.Running === true
  if (!runs || (await directSight(api, box, signal)).guard?.kind === 'ended') return ended
  return { kind: 'unknown', error: `failed to update the labels of ${box.nativeId}: ${failure}` }
}
