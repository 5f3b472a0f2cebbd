/** The backstop in a few words, to stand beside a state that sounds as if the machine stays. */
import { iso } from '../../lib/iso-time.ts'
import type { Forecast } from './forecast.ts'

/** Null if the machine has no backstop. */
export const backstopNote = ({ ends, unblockedBackstopAt }: Forecast, now: number): string | null => {
  const end = ends.find(({ by }) => by === 'backstop')
  if (end === undefined) return null
  const effect = `its backstop ${end.action === 'stop' ? 'stops' : 'destroys'} it at`
  if (unblockedBackstopAt !== undefined) return `if the hold or freeze is lifted now, ${effect} ${iso(unblockedBackstopAt)}`
  if (end.condition === 'block-ended') return `once the hold has expired, ${effect} ${iso(end.dueAt)}`
  if (end.condition === 'coordinator-down') return `without a coordinator, ${effect} ${iso(end.dueAt)}`
  return end.dueAt > now
    ? `${effect} ${iso(end.dueAt)}`
    : `its backstop was due to ${end.action === 'stop' ? 'stop' : 'destroy'} it at ${iso(end.dueAt)}`
}
