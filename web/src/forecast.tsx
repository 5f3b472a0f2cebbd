/** Shows the coordinator's forecasts. The dashboard computes none of its own. */
import type { JSX } from 'preact'
import type { ForecastEndView, ForecastView } from '../../src/model/wire/index.ts'
import { readable } from './format.ts'
import { Time, useNow } from './ui.tsx'

export const DeletionTime = ({ at }: { at: string }): JSX.Element => (Date.parse(at) > useNow() ? <Time at={at} /> : <>due now</>)

/** The scheduled deletion, and what else could end the machine first. */
export const Deletion = ({ forecast }: { forecast: ForecastView | undefined }): JSX.Element | null => {
  if (!forecast) return null
  const { deletion, brief, ends, blocked, backstop, standing, summary } = forecast
  if (standing === 'deleted') return <>{readable(summary.join(' '))}</>
  // A deletion by Leasehold that has a time comes before the backstop.
  const timer = backstop && (deletion?.by ?? 'backstop') === 'backstop' && <small class="muted">{readable(backstop)}</small>
  if (!deletion)
    return (
      <>
        Not scheduled
        <small class="muted">{blocked ?? `ends by ${readable(brief)}`}</small>
        {timer}
      </>
    )
  return (
    <>
      <DeletionTime at={deletion.at} />
      {timer || <small class="muted">by {deletion.reason}</small>}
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
