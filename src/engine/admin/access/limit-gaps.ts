/** Reads which limits cannot take effect: for the request that causes it, for the start and for `doctor`. */
import { costOf, monthlyCapOf, monthStart, type PriceTable } from '../../../model/cost.ts'
import {
  defaultGaps,
  isBoundByLimits,
  pricingGap,
  projectGaps,
  scopeGap,
  warningOf,
  type Gap,
  type MonthUsage,
  type ProjectLimits,
} from '../../../model/lease/limit-gaps.ts'
import { projectDrift } from '../../../model/settings/declared.ts'
import { listBackends } from '../../../store/backends.ts'
import { machineTimes } from '../../../store/costs.ts'
import { listProjects, type ProjectRow } from '../../../store/projects.ts'
import type { Session } from '../../../store/store.ts'
import { listTokens, type TokenRow } from '../../../store/tokens.ts'
import type { Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'

/** No token can have a name with a colon. */
export const configActor: Actor = { name: 'system:config', role: 'admin', project: null, onlyLease: null }

const readProjects = async (session: Session, { providers }: EngineContext): Promise<(ProjectLimits & { row: ProjectRow })[]> => {
  const backends = (await listBackends(session, null)).filter((row) => row.deleted_at === null)
  return (await listProjects(session))
    .filter((row) => row.deleted_at === null)
    .map((row) => ({
      row,
      name: row.name,
      capCurrency: row.cap_currency,
      maxTtlSeconds: row.max_ttl_seconds,
      allowRetain: row.allow_retain === 1,
      hasDefault: backends.some((one) => one.project === row.name && one.is_default === 1),
      backends: backends
        .filter(({ project }) => project === row.name)
        .map(({ name, provider, config }) => ({
          ...(JSON.parse(config) as PriceTable),
          name,
          provider,
          hasListPrices: providers.get(provider)?.price !== undefined,
        })),
    }))
}

const readUsage = async (session: Session, { name, capCurrency }: ProjectLimits, now: number): Promise<MonthUsage> => {
  const times = capCurrency === null ? [] : await machineTimes(session, name, [monthStart(now), now])
  const unpricedMs = times.reduce((sum, { currency, ms }) => sum + (currency === null ? ms : 0), 0)
  return { currencies: costOf(times).map(({ currency }) => currency), unpricedHours: unpricedMs / 3_600_000 }
}

/** How a project's limits differ from its declaration. */
export const driftOf = ({ declared }: EngineContext, row: ProjectRow): string[] => {
  const wanted = declared?.projects.find(({ name }) => name === row.name)
  const current = { monthlyCap: monthlyCapOf(row, 0), maxTtlSeconds: row.max_ttl_seconds, allowRetain: row.allow_retain === 1 }
  return wanted ? projectDrift(current, wanted) : []
}

const driftGaps = (context: EngineContext, row: ProjectRow): Gap[] =>
  driftOf(context, row).map((drift) => ({
    message: `project "${row.name}": ${drift}, which the next start of the coordinator restores`,
    remedy: 'to keep the change, also make it under "projects" in leasehold.yml',
  }))

const isUnscoped = (row: TokenRow): boolean => row.project === null && isBoundByLimits(row.role)

/** @param project null: all. The names of other projects and of tokens are reported only to an actor for all projects */
export const readLimitGaps = async (context: EngineContext, actor: Actor, project: string | null): Promise<Gap[]> => {
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const projects = await readProjects(session, context)
    const gaps: Gap[] = []
    for (const one of projects.filter(({ name }) => name === (project ?? name)))
      gaps.push(...driftGaps(context, one.row), ...defaultGaps(one), ...projectGaps(one, await readUsage(session, one, now)))
    if (actor.project !== null) return gaps
    const valid = (await listTokens(session, null)).filter((row) => row.revoked_at === null && (row.expires_at ?? Infinity) > now)
    const avoidable = scopeGap(projects, [...new Set(valid.filter(isUnscoped).map(({ name }) => name))])
    return avoidable ? [...gaps, avoidable] : gaps
  })
}

export const tokenWarnings = async (session: Session, context: EngineContext, token: TokenRow): Promise<string[]> => {
  const gap = isUnscoped(token) ? scopeGap(await readProjects(session, context), [token.name]) : null
  return gap ? [warningOf(gap)] : []
}

export const pricingWarnings = async (session: Session, context: EngineContext, project: string, name: string): Promise<string[]> => {
  const limits = (await readProjects(session, context)).find((one) => one.name === project)
  const backend = limits?.backends.find((one) => one.name === name)
  const gap = limits && backend ? pricingGap(limits, backend) : null
  return gap ? [warningOf(gap)] : []
}

/** For a request that changes a declared backend or fleet. */
export const declaredWarnings = ({ declared }: EngineContext, kind: 'backend' | 'fleet', project: string, name: string): string[] =>
  declared?.entries.has(`${kind} ${project}/${name}`)
    ? [`${kind} "${name}" is declared, so the next start of the coordinator undoes this; also change it under "${kind}s" in leasehold.yml`]
    : []
