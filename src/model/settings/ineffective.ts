/** Finds the settings that cannot take effect, from the settings alone. */
import { isMapping, parseMapping } from '../../lib/mapping.ts'
import { isBoundByLimits, type Gap } from '../lease/limit-gaps.ts'
import { parseIssuers } from '../oidc/issuers.ts'
import { parseBackends, parseProjects } from './declared.ts'
import type { SettingName, Settings } from './index.ts'

const isSet = (settings: Settings, name: SettingName): boolean => settings[name].origin !== 'default'
const named = (settings: Settings, name: SettingName): string => `${name} (${settings[name].origin})`

/** The second limit of each pair includes whatever the first one counts. */
const nestedLimits = [
  ['maxLeasesPerOwner', 'maxLeasesPerProject'],
  ['maxCreatesPerOwner', 'maxCreatesPerProject'],
  ['maxCreatesPerOwner', 'maxLeasesPerOwner'],
  ['maxCreatesPerProject', 'maxLeasesPerProject'],
  ['limitPerSweep', 'limitPerDay'],
] as const

const unreachableLimits = (settings: Settings): Gap[] =>
  nestedLimits.flatMap(([inner, outer]) => {
    const [limit, lower] = [settings[inner].value, settings[outer].value]
    if (!isSet(settings, inner) || limit === null || lower === null || limit <= lower) return []
    return { message: `${named(settings, inner)} is never reached, because ${outer} is ${lower}`, remedy: `lower it, or raise ${outer}` }
  })

const currenciesWithoutCap = (settings: Settings): Gap[] =>
  Object.entries(parseMapping(settings.projects.value ?? '{}') ?? {})
    .filter(([, entry]) => isMapping(entry) && entry['currency'] != null && entry['monthlyCap'] == null)
    .map(([name]) => ({
      message: `project "${name}" in ${named(settings, 'projects')} has a currency, but no cap`,
      remedy: 'add monthlyCap, or remove currency',
    }))

const unboundRules = (settings: Settings): Gap[] => {
  const capped = parseProjects(settings.projects.value).flatMap(({ name, monthlyCap }) => (monthlyCap ? name : []))
  const hasOpenBackend = parseBackends(settings.backends.value).some(({ project }) => !capped.includes(project))
  if (capped.length === 0 || !(hasOpenBackend || (settings.localBackend.value && !capped.includes('default')))) return []
  return parseIssuers(settings.oidc.value ?? '{}')
    .filter(({ rules }) => rules.some(({ project, role }) => project === null && isBoundByLimits(role)))
    .map(({ name }) => ({
      message: `a rule of OIDC issuer "${name}" grants all projects, including those without a monthly cap`,
      remedy: 'name a project in the rule, or give every project a cap',
    }))
}

/** For a coordinator with these settings. */
export const ineffectiveSettings = (settings: Settings): Gap[] => [
  ...unreachableLimits(settings),
  ...currenciesWithoutCap(settings),
  ...unboundRules(settings),
  ...(settings.synchronousFailover.value && settings.databaseUrl.value === null
    ? [{ message: `${named(settings, 'synchronousFailover')} has no effect with SQLite`, remedy: 'set databaseUrl, or unset it' }]
    : []),
]

/** The database may still have a backend that was added by a command. */
export const projectsWithoutBackend = (settings: Settings): Gap[] => {
  const served = parseBackends(settings.backends.value).map(({ project }) => project)
  return parseProjects(settings.projects.value)
    .filter(({ name }) => !served.includes(name) && !(name === 'default' && settings.localBackend.value))
    .map(({ name }) => ({
      message: `no backend is declared for project "${name}", and its leases fail without one`,
      remedy: `declare "${name}/NAME" under backends, or run: leasehold backend add NAME --project ${name} --provider PROVIDER`,
    }))
}

const coordinatorOnly = [
  'projects',
  'backends',
  'fleets',
  'notifications',
  'maxLeasesPerProject',
  'maxLeasesPerOwner',
  'maxCreatesPerProject',
  'maxCreatesPerOwner',
] as const

export const ignoredInDirectMode = (settings: Settings): Gap[] => {
  const names = coordinatorOnly.filter((name) => isSet(settings, name)).map((name) => named(settings, name))
  if (names.length === 0) return []
  return [
    { message: `direct mode ignores ${names.join(', ')}`, remedy: 'only a coordinator applies that: start one with "leasehold serve"' },
  ]
}
