/** An Engine reads a volume only through a container, so a box that has lost its own gets one that is never started. */
import type { Api } from './api.ts'
import { type Box, labelsIn } from './look.ts'
import { tarOf } from './tar.ts'
import { guardFolder, note } from './words.ts'

/** It has no files. The box's own image may have been pruned. */
const emptyImage = 'localhost/leasehold-empty:latest'

/** @returns the id of a new reader, which is deleted with the box at the latest */
export const createReader = async (api: Api, box: Box, signal: AbortSignal): Promise<string> => {
  if ((await api.image(emptyImage, signal)) === null) {
    const query = { fromSrc: '-', repo: emptyImage }
    const progress = await api.client.stream({ method: 'POST', path: '/images/create', query, body: tarOf({}), signal })
    await progress.toArray()
  }
  const labels = labelsIn(box)
  const targets = [
    [box.volume, labels[note.folder]],
    [box.guardVolume, guardFolder],
  ] as const
  // The Engine would recreate a volume that was deleted meanwhile, and that one must be recognizable too.
  const mounts = targets.flatMap(([volume, target]) =>
    volume ? [{ Type: 'volume', Source: volume.Name, Target: target, VolumeOptions: { NoCopy: true, Labels: volume.Labels } }] : [],
  )
  const body = {
    Image: emptyImage,
    Entrypoint: ['/never-started'],
    Labels: { ...labels, [note.reader]: box.volumeName },
    HostConfig: { NetworkMode: 'none', Mounts: mounts },
  }
  return (await api.post<{ Id: string }>('/containers/create', body, signal)).Id
}
