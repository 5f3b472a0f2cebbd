/** Shows the coordinator's forecasts. The dashboard computes none of its own. */
import type { JSX } from 'preact'
import type { ForecastEndView, ForecastView } from '../../src/model/wire/index.ts'
import { readable } from './format.ts'
import { Time, useNow } from './ui.tsx'

export const DeletionTime = ({ at }: { at: string }): JSX.Element => (Date.parse(at) > useNow() ? <Time at={at} /> : <>due now</>)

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

/** What lifting one hold does, if the forecast knows it. */
export const afterLiftText = ({ ends }: ForecastView): string | null => {
  const end = ends.find(({ blockedBy }) => blockedBy.some(({ kind }) => kind === 'hold'))
  if (!end) return null
  if (end.blockedBy.length > 1)
    return `Its deletion stays blocked until all of these end: ${end.blockedBy.map(({ what }) => readable(what)).join('; ')}.`
  if (end.by === 'removal') return 'Its deletion is due, so it is deleted now, and its data is lost.'
  return end.by === 'expiry'
    ? 'Its machine is deleted when the lease ends.'
    : `The next ${end.by === 'prune' ? 'prune' : 'sweep or cleanup'} can delete it.`
}
