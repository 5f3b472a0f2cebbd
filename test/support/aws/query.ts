/** Just enough of EC2's query protocol for the proxy and the fake. */
export interface Reply {
  status: number
  body: string
}

export type Send = (params: URLSearchParams) => Promise<Reply>

const entities = { '&': '&amp;', '<': '&lt;', '>': '&gt;' }
export const escaped = (text: string): string => text.replace(/[&<>]/g, (one) => entities[one])

export const reply = (action: string, content: string): Reply => ({
  status: 200,
  body: `<${action}Response xmlns="http://ec2.amazonaws.com/doc/2016-11-15/"><requestId>test</requestId>${content}</${action}Response>`,
})

/** STS and EC2 wrap their errors differently. */
export const errorReply = (action: string, status: number, code: string, message = code): Reply => {
  const error = `<Error><Code>${code}</Code><Message>${escaped(message)}</Message></Error>`
  const isSts = action === 'GetCallerIdentity'
  return { status, body: isSts ? `<ErrorResponse>${error}</ErrorResponse>` : `<Response><Errors>${error}</Errors></Response>` }
}

export const textOf = (xml: string, name: string): string | undefined => new RegExp(`<${name}>([^<]*)</${name}>`).exec(xml)?.[1]

/** The top-level `item` elements of the first list with this name. */
export const itemsOf = (xml: string, list: string): string[] => {
  const start = xml.indexOf(`<${list}>`)
  const items: string[] = []
  let depth = 0
  let from = 0
  for (const { 0: tag, index } of start < 0 ? [] : xml.slice(start).matchAll(new RegExp(`</?item>|</${list}>`, 'g'))) {
    if (tag === '<item>' && depth++ === 0) from = start + index
    else if (tag === '</item>' && --depth === 0) items.push(xml.slice(from, start + index + tag.length))
    else if (depth === 0) break
  }
  return items
}

/** The values of `PREFIX.1`, `PREFIX.2` and so on, each followed by `suffix`. */
export const listOf = (params: URLSearchParams, prefix: string, suffix = ''): string[] => {
  const values: string[] = []
  while (params.has(`${prefix}.${values.length + 1}${suffix}`)) values.push(params.get(`${prefix}.${values.length + 1}${suffix}`) ?? '')
  return values
}

export const filtersOf = (params: URLSearchParams): Map<string, string[]> =>
  new Map(listOf(params, 'Filter', '.Name').map((name, index) => [name, listOf(params, `Filter.${index + 1}.Value`)]))

export const tagsAt = (params: URLSearchParams, prefix: string): Record<string, string> =>
  Object.fromEntries(listOf(params, prefix, '.Key').map((key, index) => [key, params.get(`${prefix}.${index + 1}.Value`) ?? '']))

/** The tags that a create request specifies for one resource type. */
export const tagsFor = (params: URLSearchParams, type: string): Record<string, string> =>
  tagsAt(params, `TagSpecification.${listOf(params, 'TagSpecification', '.ResourceType').indexOf(type) + 1}.Tag`)

export const tagParams = (tags: Record<string, string>): Record<string, string> =>
  Object.fromEntries(
    Object.entries(tags).flatMap(([key, value], index) => [
      [`Tag.${index + 1}.Key`, key],
      [`Tag.${index + 1}.Value`, value],
    ]),
  )

export const tagSet = (tags: Record<string, string>): string =>
  `<tagSet>${Object.entries(tags)
    .map(([key, value]) => `<item><key>${escaped(key)}</key><value>${escaped(value)}</value></item>`)
    .join('')}</tagSet>`
