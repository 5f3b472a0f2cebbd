/** Divides an IPv4 range that a Docker Engine allocated among the networks of boxes. */

/** Room for a gateway, the box and twelve more containers. */
const prefix = 28

const numberOf = (address: string): number => address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0)
const addressOf = (value: number): string => [24, 16, 8, 0].map((shift) => (value >>> shift) & 255).join('.')

/**
 * Null if the range is full, or too small to be worth dividing.
 * @param start from 0 to 1: where the search begins, so that concurrent callers rarely choose the same
 */
export const freeSubnet = (range: string, used: ReadonlySet<string>, start: number): string | null => {
  const [, base, bits] = /^(\d+\.\d+\.\d+\.\d+)\/(\d+)$/.exec(range) ?? []
  if (base === undefined || Number(bits) >= prefix) return null
  const count = 2 ** (prefix - Number(bits))
  for (let step = 0; step < count; step += 1) {
    const index = (Math.floor(start * count) + step) % count
    const subnet = `${addressOf(numberOf(base) + index * 2 ** (32 - prefix))}/${prefix}`
    if (!used.has(subnet)) return subnet
  }
  return null
}
