/** Parses durations, sizes and CPU shares as `docker stack deploy` does. Each parser returns null for invalid input. */

const nanoseconds: Readonly<Record<string, number>> = { ns: 1, us: 1e3, µs: 1e3, μs: 1e3, ms: 1e6, s: 1e9, m: 60e9, h: 3600e9 }

/** Parses `1h30m`, `1.5s` or `500ms` to nanoseconds. More than 104 days cannot be represented exactly and is rejected. */
export const goDuration = (text: string): number | null => {
  if (text === '0') return 0
  const sign = text.startsWith('-') ? -1 : 1
  const body = text.replace(/^[-+]/, '')
  if (!/^(?:(?:\d+\.?\d*|\.\d+)(?:ns|us|µs|μs|ms|s|m|h))+$/.test(body)) return null
  let total = 0
  for (const [, amount, unit] of body.matchAll(/([\d.]+)(ns|us|µs|μs|ms|s|m|h)/g))
    total += Number(amount) * (nanoseconds[unit as string] as number)
  const rounded = Math.trunc(total + 1e-6)
  return Number.isSafeInteger(rounded) ? sign * rounded || 0 : null
}

/** Parses `64m`, `1.5GiB` or `100` to bytes. All units are powers of 1024. */
export const ramBytes = (text: string): number | null => {
  const found = /^(\d+(?:\.\d+)?) ?([kKmMgGtTpP])?[iI]?[bB]?$/.exec(text)
  if (!found) return null
  const power = found[2] === undefined ? 0 : 'kmgtp'.indexOf(found[2].toLowerCase()) + 1
  const bytes = Math.trunc(Number(found[1]) * 1024 ** power)
  return Number.isSafeInteger(bytes) ? bytes : null
}

/** Parses `0.5` to billionths of a CPU. Finer values are rejected, as Docker does. */
export const nanoCpus = (text: string): number | null => {
  const found = /^(\d+)(?:\.(\d+))?$|^\.(\d+)$/.exec(text)
  if (!found) return null
  const fraction = (found[2] ?? found[3] ?? '').replace(/0+$/, '')
  if (fraction.length > 9) return null
  const nano = Number(`${found[1] ?? '0'}${fraction.padEnd(9, '0')}`)
  return Number.isSafeInteger(nano) ? nano : null
}
