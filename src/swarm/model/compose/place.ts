import type { Document, Path } from '../../../lib/yaml/document.ts'
import { valueAt } from '../../../lib/yaml/document.ts'
import type { Spot } from '../../../lib/yaml/fault.ts'

/** The source position of a merged value: in the last file that has the longest prefix of its path. */
export const spotIn = (documents: readonly Document[], path: Path, of?: 'key' | 'value'): Spot => {
  for (let length = path.length; length >= 0; length -= 1) {
    const found = documents.findLast((one) => valueAt(one.value, path.slice(0, length)) !== undefined)
    if (found) return found.spotOf(path, of)
  }
  throw new Error('a release without a Compose file')
}
