/**
 * Resets a box for its next holder. A restart kills all its processes and clears its memory, then its volumes are emptied. Changes to the
 * image's files cannot be undone, so such a box is replaced instead.
 *
 * The Engine verifies the wipe from outside: the processes, the differences from the image, and the volumes' contents. Only if the image is
 * unchanged are its programs trusted to report the in-memory files, which the Engine cannot see.
 */
import type { IncomingMessage } from 'node:http'
import { errorText } from '../../lib/redact.ts'
import { runExec } from '../../lib/docker/exec.ts'
import type { LeftoverOutcome, WipeContext, WipeOutcome } from '../contract.ts'
import type { Api, Container } from './api.ts'
import { furnish } from './furnish.ts'
import type { Box } from './look.ts'
import { emptyScript, memoryScript } from './scripts.ts'
import { tarEntries } from './tar.ts'
import { guardFolder, note, privateFolder } from './words.ts'

const mostShown = 20
const lost = 'the caller may no longer own the box'

const runningOf = async (api: Api, box: Box, signal: AbortSignal): Promise<Container | string> => {
  if (box.container === null) return `the container of ${box.nativeId} no longer exists`
  const now = await api.container(box.container.Id, signal)
  if (now === null) return `the container of ${box.nativeId} no longer exists`
  return now.State.Status === 'running' ? now : `the box is ${now.State.Status}`
}

/**
 * The mount point of the box's volume. An image that declares volumes fills them with files that cannot be distinguished from a holder's.
 */
const volumeFolder = (box: Box, { Mounts: mounts }: Container): string => {
  const volumes = (mounts ?? []).filter((mount) => mount.Type !== 'tmpfs' && mount.Name !== box.guardVolume?.Name)
  const own = volumes.find((mount) => mount.Name === box.volumeName)
  if (own === undefined || volumes.length > 1) throw new Error('its image declares additional volumes, or the box volume is missing')
  return own.Destination
}

const inBox = async (api: Api, container: string, script: string, args: readonly string[], signal: AbortSignal): Promise<string> => {
  const command = ['/bin/sh', '-c', script, 'leasehold', ...args]
  const ran = await runExec(api.client, container, { command, user: '0:0', folder: '/' }, signal)
  if (ran.status !== 0) throw new Error(`status ${ran.status}: ${ran.stderr.trim().slice(0, 300)}`)
  return ran.stdout
}

/** `box` must have just been located by its identity. */
export const clearBox = async (api: Api, box: Box, graceSeconds: number, { signal, stands }: WipeContext): Promise<WipeOutcome> => {
  const before = await runningOf(api, box, signal)
  if (typeof before === 'string') return { kind: 'failed', why: before }
  const folder = volumeFolder(box, before)
  const changed = await changesOf(api, before, signal)
  if (changed.length > 0)
    return { kind: 'failed', why: `the previous lease holder modified image files: ${changed.slice(0, 3).join(', ')}` }
  if (!stands()) return { kind: 'failed', why: lost }
  await api.post(`/containers/${before.Id}/restart`, undefined, signal, { t: Math.ceil(graceSeconds) + 1 })
  if (!stands()) return { kind: 'failed', why: lost }
  const labels = before.Config.Labels ?? {}
  try {
    // Podman keeps /dev/shm over a restart. Its configuration can also make that the host's own, which must not be emptied.
    const ownMemory = ['private', 'shareable'].includes(before.HostConfig.IpcMode ?? '') ? ['/dev/shm'] : []
    await inBox(api, before.Id, emptyScript, [folder, guardFolder, ...ownMemory], signal)
    await furnish(api, before.Id, { env: '', folder, user: labels[note.user] ?? '' }, signal)
  } catch (error) {
    return { kind: 'failed', why: `its volumes could not be emptied: ${errorText(error)}` }
  }
  return { kind: 'wiped' }
}

/** The differences from the image, except at mount points. */
const changesOf = async (api: Api, container: Container, signal: AbortSignal): Promise<string[]> => {
  const { body } = await api.client.call<{ Path: string }[] | null>({ method: 'GET', path: `/containers/${container.Id}/changes`, signal })
  const mounted = [...Object.keys(container.HostConfig.Tmpfs ?? {}), ...(container.Mounts ?? []).map((mount) => mount.Destination)]
  // Podman lists the folders of the files that it adds itself.
  if (await api.client.isPodman(signal)) mounted.push('/etc/mtab', '/run/.containerenv')
  // A mount point and its parents may have been created for the mount.
  const own = (path: string): boolean => mounted.some((one) => one === path || one.startsWith(`${path}/`))
  return (body ?? []).map((one) => one.Path).filter((path) => !own(path))
}

interface ProcessList {
  Processes: string[][] | null
}

/** All processes except the backstop and its `sleep`. */
const processesOf = async (api: Api, container: Container, signal: AbortSignal): Promise<string[]> => {
  // Podman gives the container's own process ids, and would run the image's ps for options.
  const isPodman = await api.client.isPodman(signal)
  const { body } = await api.client.call<ProcessList | string>({
    method: 'GET',
    path: `/containers/${container.Id}/top`,
    query: { ps_args: isPodman ? 'pid,ppid,args' : '-eo pid,ppid,args' },
    signal,
  })
  // Podman sends this answer without a content type.
  const list = typeof body === 'string' ? (JSON.parse(body) as ProcessList) : body
  const seen = (list.Processes ?? []).map(([pid = '', parent = '', words = '']) => ({ pid, parent, words }))
  const clock = isPodman ? '1' : String(container.State.Pid)
  if (!seen.some(({ pid }) => pid === clock)) throw new Error('the process list does not include the init process')
  // Red Hat's sleep is a script that starts the single coreutils binary.
  const sleeper = seen.find(
    ({ parent, words }) => parent === clock && /^(?:\S*coreutils --coreutils-prog-shebang=sleep \S*)?sleep \d+$/.test(words),
  )
  return seen.filter((one) => one.pid !== clock && one !== sleeper).map(({ pid, words }) => `process ${pid} (${words.slice(0, 60)})`)
}

const contentsOf = async (api: Api, container: Container, folder: string, signal: AbortSignal): Promise<string[]> => {
  const answer: IncomingMessage = await api.client.stream({
    method: 'GET',
    path: `/containers/${container.Id}/archive`,
    query: { path: `${folder}/.` },
    signal,
  })
  const names: string[] = []
  try {
    for await (const { name } of tarEntries(answer as AsyncIterable<Buffer>)) {
      const plain = name.replace(/^\.?\/+|\/+$/g, '')
      if (plain !== '' && plain !== '.') names.push(`${folder}/${plain}`)
      if (names.length >= mostShown) break
    }
  } finally {
    answer.destroy()
  }
  return names
}

export const leftoversOf = async (api: Api, box: Box, signal: AbortSignal): Promise<LeftoverOutcome> => {
  const now = await runningOf(api, box, signal)
  if (typeof now === 'string') return { kind: 'incomplete', why: now }
  const left = await changesOf(api, now, signal)
  left.push(...(await contentsOf(api, now, volumeFolder(box, now), signal)))
  left.push(...(await processesOf(api, now, signal)))
  // If the image's programs may have been changed, their output cannot be trusted.
  const tampered = left.length > 0
  if (!tampered)
    left.push(
      ...(await inBox(api, now.Id, memoryScript, [privateFolder, guardFolder, '/dev/shm', ...memoryFolders(now)], signal))
        .split('\n')
        .filter(Boolean),
    )
  const after = await runningOf(api, box, signal)
  if (typeof after === 'string' || after.State.Pid !== now.State.Pid)
    return { kind: 'incomplete', why: 'the box restarted during the check' }
  return {
    kind: 'complete',
    left: left.slice(0, mostShown),
    looked: 'only the watchdog process is running, the image is unmodified, and volumes and tmpfs mounts are empty',
  }
}

const memoryFolders = ({ HostConfig }: Container): string[] =>
  Object.keys(HostConfig.Tmpfs ?? {}).filter((folder) => folder !== privateFolder)
