/** The settings `tags` and `ownerTag`: what a company's policies require on every resource of a backend. */
import { keepTagWarnings } from '../../model/labels/keep.ts'
import { withoutPolicyLabels } from '../../model/labels/policy.ts'
import { isReserved, isLeaseholdLabel } from '../../model/labels/index.ts'
import { movingKeys } from '../../model/direct/labels.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import { ConfigError } from '../contract.ts'
import type { Checks } from './checks.ts'
import type { Format, SettingsReader } from './settings.ts'
import type { Tags } from './tags.ts'

export interface TagSettings {
  tags: Tags
  /** Whether resources get Leasehold's `owner` tag. */
  ownerTag: boolean
}

/** What one cloud accepts. */
export interface TagRules {
  key: Format
  value: Format
  /** How many fit beside Leasehold's own. */
  most: number
  /** Keys that differ only in case are one key. */
  ignoresCase?: true
  /** Further keys that the provider writes. */
  written?: readonly string[]
}

export const readTagSettings = (read: SettingsReader, rules: TagRules): TagSettings => {
  const settings = { tags: read.mapping('tags') ?? {}, ownerTag: read.flag('ownerTag') ?? true }
  const entries = Object.entries(settings.tags)
  if (entries.length > rules.most) throw new ConfigError(`tags can have at most ${rules.most} entries, got ${entries.length}`)
  const seen = new Set<string>()
  for (const [key, value] of entries) {
    const refuse = (why: string): never => {
      throw new ConfigError(`tags: "${key}" ${why}`)
    }
    const name = rules.ignoresCase ? key.toLowerCase() : key
    const isWritten = (isLeaseholdLabel(name) && name === name.toLowerCase()) || [...movingKeys, ...(rules.written ?? [])].includes(name)
    if (key.toLowerCase() === 'owner') {
      if (settings.ownerTag) refuse("conflicts with Leasehold's owner tag; set ownerTag to false to omit Leasehold's")
    } else if (isReserved(key) || isWritten) refuse('is set by Leasehold; use another key')
    if (!rules.key[0].test(key)) refuse(`is not a valid key: use ${rules.key[1]}`)
    if (!rules.value[0].test(value)) refuse(`has an invalid value: use ${rules.value[1]}`)
    if (seen.has(name)) refuse('is given twice; keys ignore case')
    seen.add(name)
  }
  return settings
}

/** Adds the backend's tags to those of a resource. A lease's label overrides the value of a key that is equal except for case. */
export const withBackendTags = ({ tags, ownerTag }: TagSettings, own: Readonly<Tags>): Tags => {
  const spelling = new Map(Object.keys(tags).map((key) => [key.toLowerCase(), key]))
  const kept = Object.entries(own).filter(([key]) => ownerTag || key !== 'owner')
  return {
    ...tags,
    ...Object.fromEntries(kept.map(([key, value]) => [isLeaseholdLabel(key) ? key : (spelling.get(key.toLowerCase()) ?? key), value])),
  }
}

/** A warning for each tag that would act as a keep label. */
export const tagWarnings = ({ problem }: Checks, { tags }: TagSettings, policyLabels?: readonly string[]): DoctorCheck[] =>
  keepTagWarnings(withoutPolicyLabels(tags, policyLabels)).map((message) =>
    problem('warning', 'tags', message, 'rename the tag or change its value, unless that is intended'),
  )

/** For `labelProblem`. @param most how many fit beside Leasehold's own tags */
export const tooManyLabels = (labels: Readonly<Tags>, { tags }: TagSettings, most: number): string | null => {
  const { length } = Object.keys({ ...tags, ...labels })
  return length > most ? `a machine can have at most ${most} labels, including the backend's tags; got ${length}` : null
}
