/**
 * The labels and the guard of a direct box. An Engine changes no label of a container, so those that move are a file (`model/direct/guard-files.ts`) in a small volume of
 * their own. The guard can read it there, the Engine can read it when the container has stopped, and it works with a read-only root. A command that empties its
 * working folder does not touch it.
 */
import { errorText } from '../../lib/redact.ts'
import { segment } from '../../lib/docker/client.ts'
import { isStatus } from '../../lib/docker/errors.ts'
import { runExec } from '../../lib/docker/exec.ts'
import { currentLabels, guardFiles, guardState, labelLines, largestGuardFile } from '../../model/direct/guard-files.ts'
import { labelTime } from '../../model/labels/index.ts'
import type { FoundResource, RelabelOutcome, RelabelRequest } from '../contract.ts'
import type { Api } from './api.ts'
import { endingStatus, relabelScript } from './direct-scripts.ts'
import { type Box, labelsIn, stateOf } from './look.ts'
import { tarEntries } from './tar.ts'
import { guardFolder, note } from './words.ts'

type Sight = Pick<FoundResource, 'labels' | 'guard'>

const isGuarded = (box: Box): boolean => labelsIn(box)[note.guard] !== undefined

/** The small regular files of the guard's folder, by name; none where it can't be read. */
const filesOf = async (api: Api, container: string, signal: AbortSignal): Promise<Map<string, string | null>> => {
  const wanted = new Set<string>([guardFiles.labels, guardFiles.status])
  const files = new Map<string, string | null>()
  try {
    const path = `/containers/${segment(container)}/archive`
    const answer = await api.client.stream({ method: 'GET', path, query: { path: `${guardFolder}/.` }, signal })
    for await (const { name, text } of tarEntries(answer as AsyncIterable<Buffer>, largestGuardFile)) {
      const plain = name.replace(/^\.?\//, '')
      if (wanted.has(plain)) files.set(plain, text)
    }
    return files
  } catch {
    signal.throwIfAborted()
    return new Map()
  }
}

/** The current labels of a direct box, which replace those from its creation in a read. Nothing for a brokered box. @throws on abort */
export const directSight = async (api: Api, box: Box, signal: AbortSignal): Promise<Sight> => {
  if (!isGuarded(box)) return {}
  const [created, state] = [labelsIn(box), stateOf(box)]
  const process = state === 'running' || state === 'paused' ? state : 'stopped'
  const sight = (labels: Record<string, string> | null, status: string | null): Sight => ({
    labels,
    guard: guardState({ process, labels, status }),
  })
  // Never started, so its labels have not changed.
  if (state === 'created') return sight(created, null)
  // A volume can only be read through a container. With neither, the Engine's own labels are all that the box has.
  if (box.container === null) return sight(box.guardVolume === null ? created : null, null)
  // An archive that is made while a file is replaced can come out torn.
  for (let tries = 2; ; tries--) {
    const files = await filesOf(api, box.container.Id, signal)
    const labels = currentLabels(created, files.get(guardFiles.labels) ?? null)
    if (labels !== null || tries === 1) return sight(labels, files.get(guardFiles.status) ?? null)
  }
}

/** Writes a direct box's new labels and wakes its guard. @throws if a call fails */
export const relabelBox = async (api: Api, box: Box, { labels, nowMs }: RelabelRequest, signal: AbortSignal): Promise<RelabelOutcome> => {
  if (!isGuarded(box)) return { kind: 'replaced', why: `${box.nativeId} is not a direct box` }
  const ended: RelabelOutcome = { kind: 'ended', why: `${box.nativeId} is no longer running` }
  if (box.container === null) return ended
  const command = ['/bin/sh', '-c', relabelScript, 'leasehold', labelTime(nowMs), labelLines({ ...labelsIn(box), ...labels })]
  let failure: string
  try {
    const { status, stdout, stderr } = await runExec(api.client, box.container.Id, { command, user: '0:0', folder: '/' }, signal)
    if (status === 0) return { kind: 'moved', guardIsArmed: stdout === 'armed\n' }
    if (status === endingStatus) return ended
    failure = `status ${status} ${stderr.slice(0, 300)}`.trim()
  } catch (error) {
    if (!isStatus(error, 404, 409, 500)) throw error
    failure = errorText(error)
  }
  // A box that stops kills the script too, and the Engine may notice the stop a moment later.
  const runs = (await api.container(box.container.Id, signal))?.State.Running === true
  if (!runs || (await directSight(api, box, signal)).guard?.kind === 'ended') return ended
  return { kind: 'unknown', error: `failed to update the labels of ${box.nativeId}: ${failure}` }
}
