/** Labels that look as if they kept a leased box, and do not. */
import { keepLabel } from '../labels/keep.ts'

type Labels = Readonly<Record<string, string>>

/** Each as `KEY=VALUE`. */
export const keepLikeLabels = (labels: Labels): string[] =>
  Object.entries(labels).flatMap(([key, value]) => (keepLabel({ [key]: value }) === null ? [] : [`${key}=${value}`]))

export const ineffectiveText = (labels: readonly string[]): string =>
  `${labels.join(', ')} will not keep the box when its lease ends: that needs a hold, "stop --retain", or a DoNotDelete label that is added at the provider after the create`
