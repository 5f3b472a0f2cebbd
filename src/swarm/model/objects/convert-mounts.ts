/** Converts a service's mounts. A volume gets its labels from the mount, when a node first needs it and creates it. */
import { compact } from '../compose/shapes.ts'
import type { Blame, MountDef, VolumeDef } from '../compose/types.ts'
import { scopedName } from '../../../model/swarm/names.ts'
import { stamped, type Stamp } from './stamp.ts'
import type { Mount } from './types.ts'

export interface MountInput {
  mounts: readonly MountDef[]
  release: string
  volumes: Record<string, VolumeDef>
  stamp: Stamp | null
  blame: Blame
  warn: Blame
}

export const convertMounts = (input: MountInput): Mount[] => {
  const targets = new Set<string>()
  return input.mounts.map((one, index) => {
    if (one.target === '' || !one.target.startsWith('/')) {
      input.blame(['volumes', index], `the mount target "${one.target}" is not an absolute path`, 'Use a path that starts with /')
    } else if (targets.has(one.target)) input.blame(['volumes', index], `duplicate mount target ${one.target}`, 'Remove one of the mounts')
    targets.add(one.target)
    return convert(one, index, input)
  })
}

const convert = (one: MountDef, index: number, input: MountInput): Mount => {
  const plain = compact<Mount>({ Type: one.type, Source: one.source, Target: one.target, ReadOnly: one.readOnly })
  switch (one.type) {
    case 'bind':
      if (!one.source?.startsWith('/')) {
        const fix = 'Use the absolute path on the nodes, or use a config'
        input.blame(['volumes', index], `"${one.source ?? ''}" is a local path, but the service runs on other machines`, fix)
      }
      return { ...plain, ...(one.propagation !== undefined && { BindOptions: { Propagation: one.propagation } }) }
    case 'tmpfs':
      if (one.source !== undefined) input.blame(['volumes', index], 'a tmpfs mount cannot have a source', 'Remove the source')
      return { ...plain, ...(one.tmpfsBytes !== undefined && { TmpfsOptions: { SizeBytes: one.tmpfsBytes } }) }
    case 'volume':
      if (one.source !== undefined) return named(plain, one, one.source, index, input)
      if (one.subpath !== undefined) input.blame(['volumes', index], 'subpath needs a named volume', 'Set source')
      if (one.nocopy) input.warn(['volumes', index], 'nocopy is ignored for an anonymous volume', 'Set source, or remove nocopy')
      return plain
  }
}

const named = (plain: Mount, one: MountDef, source: string, index: number, input: MountInput): Mount => {
  const def = Object.hasOwn(input.volumes, source) ? input.volumes[source] : undefined
  if (!def) input.blame(['volumes', index], `undefined volume "${source}"`, 'Declare it in the top-level volumes section')
  const name = scopedName(input.release, source, def?.name)
  const options = compact<NonNullable<Mount['VolumeOptions']>>({ NoCopy: one.nocopy, Subpath: one.subpath })
  if (def?.external) return { ...plain, Source: name, VolumeOptions: options }
  const driver =
    def?.driver !== undefined || def?.driver_opts !== undefined
      ? { DriverConfig: compact<{ Name?: string; Options?: Record<string, string> }>({ Name: def.driver, Options: def.driver_opts }) }
      : {}
  return {
    ...plain,
    Source: name,
    VolumeOptions: { ...options, Labels: stamped(def?.labels, input.release, input.stamp, 'volume', name), ...driver },
  }
}
