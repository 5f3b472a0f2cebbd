import { explicitKeepLabel } from '../../../model/keeping/explicit-label.ts'
import { isMap, type Json } from '../../../lib/yaml/document.ts'
import { isReserved } from './stamp.ts'
import type { Labels } from './types.ts'

/** The key of an explicit keep label; null if there is none. Ownership labels are skipped, because every object has several. */
export const keepLabelIn = (labels: Json | undefined): string | null =>
  explicitKeepLabel(Object.fromEntries(Object.entries(isMap(labels) ? labels : {}).filter(([key]) => !isReserved(key))) as Labels)
