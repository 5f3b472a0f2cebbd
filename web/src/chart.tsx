/** A bar chart by hour. */
import type { JSX } from 'preact'

export interface Series {
  name: string
  values: (number | null)[]
}

interface ChartProps {
  /** The start of each hour. */
  hours: string[]
  /** At most two. */
  series: Series[]
  format: (value: number) => string
}

const hourOf = (time: string): string => new Date(time).toLocaleTimeString([], { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' })

export const Chart = ({ hours, series, format }: ChartProps): JSX.Element => {
  const highest = (values: Series['values']): number => Math.max(0, ...values.map((value) => value ?? 0))
  const top = highest(series.flatMap(({ values }) => values))
  const width = 0.76 / series.length
  const summary = series.map(({ name, values }) => `${name}: at most ${format(highest(values))} in an hour`).join('. ')
  return (
    <figure class="chart">
      <div class="axis" aria-hidden="true">
        <span>{top > 0 ? format(top) : ''}</span>
        <span>0</span>
      </div>
      <svg viewBox={`0 0 ${hours.length} 100`} preserveAspectRatio="none" role="img" aria-label={summary}>
        {[0.5, 50, 99.5].map((y) => (
          <line x1={0} x2={hours.length} y1={y} y2={y} />
        ))}
        {series.flatMap(({ name, values }, index) =>
          values.map((value, hour) => {
            if (!value) return null
            const height = Math.max(1.5, (100 * value) / top)
            return (
              <rect class={`series-${index}`} x={hour + 0.12 + index * width} width={width} y={100 - height} height={height}>
                <title>{`${hourOf(hours[hour] ?? '')}, ${name}: ${format(value)}`}</title>
              </rect>
            )
          }),
        )}
      </svg>
      <div class="hours" aria-hidden="true">
        {hours.flatMap((hour, index) => (index % 6 === 0 ? [<span>{hourOf(hour)}</span>] : []))}
        <span>now</span>
      </div>
      <figcaption>
        {series.map(({ name }, index) => (
          <span class={`series-${index}`}>{name}</span>
        ))}
      </figcaption>
    </figure>
  )
}
