/** Reads the foreign disks that a machine's deletion would destroy. They keep it anyway, unless a scratch label or a discard applies. */
import { scratchLabelOf } from '../../model/keeping/scratch.ts'
import type { CallContext, Config, Dependent, FoundResource, Provider } from '../../providers/contract.ts'
import { companionsOf, type AttemptRow } from '../../store/attempts.ts'

export interface Subject {
  attempt: AttemptRow
  provider: Provider
  config: Config
  isDiscarding?: true
}

/** @throws if a read fails */
export const withForeignDisks = async (subject: Subject, found: FoundResource, call: CallContext): Promise<FoundResource> => {
  const { attempt, provider, config, isDiscarding } = subject
  const mayEnd = isDiscarding || attempt.discard !== null || scratchLabelOf(config) !== undefined
  if (!mayEnd || found.resource.kind !== provider.ownerKind || found.existence !== 'exists') return found
  const dependents: Dependent[] = [...(found.dependents ?? [])]
  for (const nativeId of found.takesAlong ?? []) {
    if (companionsOf(attempt).some((one) => one.nativeId === nativeId)) continue
    const disk = await provider.readDisk?.(found.resource, nativeId, config, call)
    // It may be a member that is not recorded yet.
    if (!disk || disk.tags.attempt === attempt.token) continue
    if (!disk.labels) throw new Error(`the labels of ${nativeId} cannot be read`)
    const usedBy = disk.attachedTo?.filter((id) => id !== found.resource.nativeId) ?? []
    dependents.push({ kind: disk.resource.kind, nativeId, labels: disk.labels, protection: disk.protection ?? null, usedBy })
  }
  return { ...found, dependents }
}
