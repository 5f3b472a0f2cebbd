/** Shows the coordinator's forecasts. The dashboard computes none of its own. */
import type { JSX } from 'preact'
import type { ForecastEndView, ForecastView } from '../../src/model/wire/index.ts'
import { readable } from './format.ts'
import { clock, Time } from './ui.tsx'

export const DeletionTime = ({ at }: { at: string }): JSX.Element => (Date.parse(at) > clock.use() ? <Time at={at} /> : <>due now</>)

const blockNames: Record<string, string> = { sign: 'keep label or protection', mode: 'sweep mode', stop: 'stopped removals' }

/** The blocks that only a person lifts; empty if there are none. */
const blockedText = ({ ends }: ForecastView): string => {
  const lasting = ends.flatMap(({ blockedBy }) => blockedBy).filter(({ until }) => until === null)
  const names = new Set(lasting.map(({ kind }) => blockNames[kind] ?? kind))
  return names.size === 0 ? '' : `blocked by: ${[...names].join(', ')}`
}

/** The scheduled deletion, and what else could end the machine first. */
export const Deletion = ({ forecast }: { forecast: ForecastView | undefined }): JSX.Element | null => {
  if (!forecast) return null
  const { deletion, brief, ends } = forecast
  const blocked = blockedText(forecast)
  if (!deletion)
    return (
      <>
        Not scheduled
        <small class="muted">{blocked || `ends by ${readable(brief)}`}</small>
      </>
    )
  return (
    <>
      <DeletionTime at={deletion.at} />
      <small class="muted">by {deletion.reason}</small>
      {ends[0]?.earliest !== deletion.at && <small class="muted">or by {readable(brief)}</small>}
      {blocked && <small class="muted">otherwise {blocked}</small>}
    </>
  )
}

/** What keeps a live lease's machine after the lease expires. A hold that ends before the expiry does not count. */
export const expiryBlocks = (forecast: ForecastView | undefined): ForecastEndView['blockedBy'] => {
  const expiry = forecast?.ends.find(({ by }) => by === 'expiry')
  return expiry?.blockedBy.filter(({ until }) => until === expiry.earliest) ?? []
}

const blockStates: Record<string, string> = { hold: 'held', freeze: 'frozen' }

/** Adds to a state that the expiry will not delete the machine, as in `active, held`. */
export const withBlock = (state: string, forecast: ForecastView | undefined): string => {
  const [block] = expiryBlocks(forecast)
  return block ? `${state}, ${blockStates[block.kind] ?? 'deletion blocked'}` : state
}
