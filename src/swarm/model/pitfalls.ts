/** Compose settings that Docker deploys differently from how they read. They are refused only where they are new, so that no running stack is blocked. */
import { isSensitiveName } from './diff/changes.ts'
import { nameIn, type Observed } from './diff/observed.ts'
import { valueAt, type Json, type JsonMap, type RewrittenNumber } from '../../lib/yaml/document.ts'
import { faultAt, type Fault, type Spot } from '../../lib/yaml/fault.ts'

export interface Pitfall {
  service: string
  fault: Fault
  /** The variable as it is deployed, `NAME=value`. Missing for `restart: "no"`. */
  variable?: string
}

export const numberPitfall = (service: string, { spot, key, written, deployed }: RewrittenNumber): Pitfall => {
  const [text, fix] = isSensitiveName(key)
    ? ['another text', 'Quote it']
    : [deployed, `Write "${written}", or "${deployed}" if that is meant`]
  const fault = faultAt(spot, `the unquoted number in variable ${key} of service ${service} would be deployed as ${text}`, fix)
  return { service, fault, variable: `${key}=${deployed}` }
}

export const restartPitfall = (service: string, spot: Spot): Pitfall => ({
  service,
  fault: faultAt(
    spot,
    `Swarm ignores restart: "no", and would restart service ${service} whenever it ends`,
    'Set deploy.restart_policy.condition to none, or remove restart if the service is a server',
  ),
})

const isIn = (spec: JsonMap, { variable }: Pitfall): boolean =>
  variable === undefined
    ? (valueAt(spec, ['TaskTemplate', 'RestartPolicy', 'Condition']) ?? 'any') === 'any'
    : ((valueAt(spec, ['TaskTemplate', 'ContainerSpec', 'Env']) ?? []) as Json[]).includes(variable)

/** Those that the live service neither has nor had in its previous spec, to which a revert returns. */
export const newPitfalls = (pitfalls: readonly Pitfall[], { services }: Observed): Pitfall[] =>
  pitfalls.filter((pitfall) => {
    if (!services.ok) return false
    const live = services.list.find(({ Spec }) => nameIn(Spec) === pitfall.service)
    return ![live?.Spec, live?.PreviousSpec].some((spec) => spec !== undefined && isIn(spec, pitfall))
  })
