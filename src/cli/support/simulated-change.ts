/** The changes that `admin simulate set` makes. */
import type { Cloud, Resource } from '../../providers/simulated/cloud.ts'
import { usageError } from './errors.ts'

export interface Changes {
  tag?: Record<string, string>
  untag?: string[]
  deleteWithMachine?: 'on' | 'off'
}

/** Checks every change before it makes one. Null: the resource does not exist. */
export const changeResource = (cloud: Cloud, id: string, { tag, untag, deleteWithMachine }: Changes): Resource | null => {
  const resource = cloud.get(id)
  if (resource === null) return null
  const tags = { ...resource.tags, ...tag }
  const missing = untag?.find((key) => !Object.hasOwn(tags, key))
  if (missing !== undefined) throw usageError(`--untag: ${id} has no tag "${missing}"; its tags: ${Object.keys(tags).join(', ') || 'none'}`)
  if (deleteWithMachine !== undefined) {
    if (resource.attachedTo.length === 0)
      throw usageError(`--delete-with-machine: ${id} is not attached to a machine; see "leasehold admin simulate list"`)
    for (const target of resource.attachedTo) cloud.attach({ member: id, target, onEnd: deleteWithMachine === 'on' ? 'delete' : 'keep' })
  }
  if (tag ?? untag) cloud.setTags(id, Object.fromEntries(Object.entries(tags).filter(([key]) => !untag?.includes(key))))
  return cloud.get(id)
}
