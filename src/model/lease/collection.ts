/** When an attached command is ended, so that its results can be saved before the TTL deletes them. */

const marginMs = 120_000

/**
 * The later of two minutes before the TTL and three quarters of it. A command that starts after that gets three quarters of the rest.
 * All times are in ms.
 */
export const collectionTime = ({ endsAt, ttlMs, startedAt }: { endsAt: number; ttlMs: number; startedAt: number }): number => {
  const usual = endsAt - Math.min(marginMs, ttlMs / 4)
  return startedAt < usual ? usual : endsAt - (endsAt - startedAt) / 4
}
