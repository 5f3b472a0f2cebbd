/** The `Prefer` request header. As RFC 7240 requires, a preference that is not understood is ignored. */
type Header = string | string[] | undefined

const textOf = (header: Header): string => [header ?? ''].flat().join(',')

/** From `wait=SECONDS`; 0 without it. */
export const preferredWaitMs = (header: Header): number =>
  Number(/(?:^|[,\s])wait\s*=\s*("?)(\d+)\1(?:$|[,;\s])/i.exec(textOf(header))?.[2] ?? 0) * 1000

export const wantsNoWait = (header: Header): boolean => /(^|[,\s])respond-async($|[,;\s])/i.test(textOf(header))
