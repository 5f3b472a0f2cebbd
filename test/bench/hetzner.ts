/** The requests of a mass expiry on the fake Hetzner project. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { BenchDatabase, Row } from './shared.ts'

/** SQLite only: PostgreSQL has a clock of its own, which cannot be virtual. */
export const hetznerExpiry = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const count = Number(process.env['LEASEHOLD_BENCH_HETZNER'] ?? 1000)
  const args = ['--no-warnings', join(import.meta.dirname, 'hetzner-expiry-run.ts'), database.target, String(count)]
  const { seconds, createSeconds, throttled, requests } = JSON.parse((await promisify(execFile)(process.execPath, args)).stdout)
  const perServer = (pattern: RegExp): number =>
    Object.keys(requests).reduce((total, key) => total + (pattern.test(key) ? requests[key] : 0), 0) / (count + 1)
  return [
    {
      bench: 'hetzner expiry',
      database: database.name,
      what: `${count} servers expire from an empty rate bucket, and one more is leased meanwhile; each has two members that no cascade deletes`,
      target: '2 deletes and 0.5 other requests a server, none throttled',
      figures: {
        deletesPerServer: perServer(/^DELETE/),
        othersPerServer: perServer(/^(?!DELETE)/),
        throttled,
        createSeconds,
        virtualSeconds: seconds,
      },
    },
  ]
}
