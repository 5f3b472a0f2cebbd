/** Compose settings that Docker deploys differently from how they read. They are refused only where they are new, so that no running stack is blocked. */
import { ramBytes } from './compose/units.ts'
import { isSensitiveName } from './diff/changes.ts'
import { nameIn, type Observed } from './diff/observed.ts'
import { valueAt, type Json, type JsonMap, type RewrittenNumber } from '../../lib/yaml/document.ts'
import { faultAt, type Fault, type Spot } from '../../lib/yaml/fault.ts'

export interface Pitfall {
  service: string
  fault: Fault
  /** Whether a deployed spec already has the setting. */
  isIn: (spec: JsonMap) => boolean
}

export const numberPitfall = (service: string, { spot, key, written, deployed }: RewrittenNumber): Pitfall => {
  const [text, fix] = isSensitiveName(key)
    ? ['another text', 'Quote it']
    : [deployed, `Write "${written}", or "${deployed}" if that is meant`]
  const fault = faultAt(spot, `the unquoted number in variable ${key} of service ${service} would be deployed as ${text}`, fix)
  const isIn = (spec: JsonMap): boolean =>
    ((valueAt(spec, ['TaskTemplate', 'ContainerSpec', 'Env']) ?? []) as Json[]).includes(`${key}=${deployed}`)
  return { service, fault, isIn }
}

export const restartPitfall = (service: string, spot: Spot): Pitfall => ({
  service,
  fault: faultAt(
    spot,
    `Swarm ignores restart: "no", and would restart service ${service} whenever it ends`,
    'Set deploy.restart_policy.condition to none, or remove restart if the service is a server',
  ),
  isIn: (spec) => (valueAt(spec, ['TaskTemplate', 'RestartPolicy', 'Condition']) ?? 'any') === 'any',
})

/** The path of a `tmpfs` entry, which is `PATH[:OPTIONS]`. */
export const tmpfsPath = (entry: string): string => entry.replace(/:.*/s, '')

const tmpfsMount = (entry: string): string => {
  const size = ramBytes(/[:,]size=([^,]+)/.exec(entry)?.[1] ?? '')
  return `{type: tmpfs, target: ${tmpfsPath(entry)}${size ? `, tmpfs: {size: ${size}}` : ''}}`
}

/** @param entries those of the service's `tmpfs` that have no mount at their path */
export const tmpfsPitfall = (service: string, spot: Spot, entries: readonly string[]): Pitfall => ({
  service,
  fault: faultAt(
    spot,
    `Swarm ignores tmpfs, so the read_only service ${service} could not write to ${entries.map(tmpfsPath).join(', ')}`,
    `Replace tmpfs with these entries in the service's volumes: ${entries.map(tmpfsMount).join(', ')}`,
  ),
  isIn: (spec) => valueAt(spec, ['TaskTemplate', 'ContainerSpec', 'ReadOnly']) === true,
})

/** Those that the live service neither has nor had in its previous spec, to which a revert returns. */
export const newPitfalls = (pitfalls: readonly Pitfall[], { services }: Observed): Pitfall[] =>
  pitfalls.filter((pitfall) => {
    if (!services.ok) return false
    const live = services.list.find(({ Spec }) => nameIn(Spec) === pitfall.service)
    return ![live?.Spec, live?.PreviousSpec].some((spec) => spec !== undefined && pitfall.isIn(spec))
  })
