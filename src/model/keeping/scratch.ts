/** The backend setting `scratchLabel`: a `KEY=VALUE` that marks the disks that automation attaches, and that may end with their machine. */
import type { Dependent } from './member.ts'

export const isScratchLabel = (value: unknown): value is string => typeof value === 'string' && /^[^=\s]+=\S+$/.test(value)

export const scratchLabelOf = ({ scratchLabel }: Readonly<Record<string, unknown>>): string | undefined =>
  isScratchLabel(scratchLabel) ? scratchLabel : undefined

export const hasScratchLabel = ({ labels = {} }: Dependent, scratchLabel: string | undefined): boolean =>
  Object.entries(labels).some(([key, value]) => `${key}=${value}` === scratchLabel)
