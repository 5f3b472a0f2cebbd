const dayMs = 86_400_000
const mostDays = 1000
const dates = new Map<number, string>()
const digits = Array.from({ length: 1000 }, (_, n) => String(n).padStart(3, '0'))
const pairs = digits.slice(0, 60).map((text) => text.slice(1))

/** Equals `new Date(ms).toISOString()`, and is several times faster because it formats each day's date only once. */
export const iso = (ms: number): string => {
  const whole = Math.trunc(ms)
  const day = Math.floor(whole / dayMs)
  let date = dates.get(day)
  if (date === undefined) {
    if (dates.size >= mostDays) dates.clear()
    dates.set(day, (date = new Date(whole).toISOString().slice(0, -13)))
  }
  const rest = whole - day * dayMs
  const seconds = Math.floor(rest / 1000)
  return `${date}${pairs[Math.floor(seconds / 3600)]}:${pairs[Math.floor(seconds / 60) % 60]}:${pairs[seconds % 60]}.${digits[rest % 1000]}Z`
}

export const isoOrNull = (ms: number | null): string | null => (ms === null ? null : iso(ms))
