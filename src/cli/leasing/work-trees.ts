import { existsSync } from 'node:fs'
import type { Holder } from '../../leasing/holder.ts'
import { branchOfName } from '../../leasing/work-tree.ts'
import { isTreeName } from '../../model/lease/tree-name.ts'
import type { LeaseView } from '../../model/wire/index.ts'

/** The folder and branch of each work tree's box that this computer knows, by lease id. A branch that git cannot name is left out. */
export const describeWorkTrees = async (holder: Holder, leases: readonly LeaseView[]): Promise<Map<string, string>> => {
  const described = new Map<string, string>()
  for (const { id, reuse = '' } of leases) {
    if (!isTreeName(reuse)) continue
    const read = holder.claims.read(id)
    if (!('claim' in read)) continue
    const folder = read.claim.repoRoot
    const note = existsSync(folder) ? await branchOfName({ ...holder, folder }, reuse).catch(() => null) : 'missing'
    described.set(id, note === null ? folder : `${folder} (${note})`)
  }
  return described
}
