/** IP addresses and subnets, compared by value: Engines differ in the spellings that they accept and report. */

const octet = '(?:25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)'
const ipv4 = new RegExp(`^${octet}(?:\\.${octet}){3}$`)

/** The shortest spelling; null if it is not an address. An IPv6 address keeps its zone. */
export const canonicalAddress = (text: string): string | null => {
  if (ipv4.test(text)) return text
  const [, address = '', zone = ''] = /^([\da-f:.]+)(%.+)?$/i.exec(text) ?? []
  const url = URL.parse(`http://[${address}]`)
  return url === null ? null : `${url.hostname.slice(1, -1)}${zone}`
}

/** An address as a string of 32 or 128 binary digits. */
const bitsOf = (address: string): string => {
  const digits = (parts: string[], radix: number, width: number): string =>
    parts.map((part) => Number.parseInt(part, radix).toString(2).padStart(width, '0')).join('')
  if (!address.includes(':')) return digits(address.split('.'), 10, 8)
  const [head = '', tail = ''] = address.split('::').map((half) => digits(half.split(':').filter(Boolean), 16, 16))
  return head + tail.padStart(128 - head.length, '0')
}

interface Subnet {
  /** The binary digits that all its addresses share. */
  prefix: string
  width: number
}

export const parseSubnet = (text: string): Subnet | null => {
  const [, given = '', length] = /^([^%/]+)\/(\d+)$/.exec(text) ?? []
  const address = canonicalAddress(given)
  if (address === null) return null
  const bits = bitsOf(address)
  return Number(length) > bits.length ? null : { prefix: bits.slice(0, Number(length)), width: bits.length }
}

/** The subnet by its first address, so `10.1.0.1/24` gives `10.1.0.0/24`. Anything else is returned unchanged. */
export const canonicalSubnet = (text: string): string => {
  const subnet = parseSubnet(text)
  if (subnet === null) return text
  const bits = subnet.prefix.padEnd(subnet.width, '0')
  const parts = (size: RegExp, radix: number): string[] => (bits.match(size) ?? []).map((part) => Number.parseInt(part, 2).toString(radix))
  const address = subnet.width === 32 ? parts(/.{8}/g, 10).join('.') : canonicalAddress(parts(/.{16}/g, 16).join(':'))
  return `${address}/${subnet.prefix.length}`
}

export const overlap = (first: string, second: string): boolean => {
  const [a, b] = [parseSubnet(first), parseSubnet(second)]
  return a !== null && a.width === b?.width && (a.prefix.startsWith(b.prefix) || b.prefix.startsWith(a.prefix))
}
