/** Mac dedicated hosts. */
import { Type } from 'typebox'
import { allocateHost, listHosts, releaseHost } from '../../engine/hosts/requests.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { answer, closed, flag, may, nothing, oneOf, text, textOrNull, time, timeOrNull } from '../schemas/kinds.ts'

export const Host = closed(
  {
    id: text({ description: 'The id of its instance record, for `explain`, `receipt` and holds.' }),
    cloudID: textOrNull(),
    project: text(),
    backend: text(),
    type: text(),
    zone: text(),
    state: oneOf(['allocating', 'available', 'in-use', 'releasing', 'released', 'failed']),
    createdAt: time(),
    releasableAt: time({ description: 'The end of its minimum allocation period.' }),
    releaseAt: timeOrNull({ description: 'When it will be released automatically; null if it will not, and `detail` says why.' }),
    detail: textOrNull({ description: 'Why the host is kept, or why its allocation or release has not succeeded.' }),
  },
  { description: 'A dedicated host that Leasehold allocated.' },
)

const name = () => text({ minLength: 1, maxLength: 100 })

export const hostRoutes = (app: Api, { context }: Wiring): void => {
  const tags = ['backends']
  app.get(
    '/v1/admin/mac-hosts',
    {
      schema: {
        operationId: 'listMacHosts',
        summary: 'List the Mac dedicated hosts that Leasehold allocated',
        tags,
        querystring: closed({ project: may(name()), all: may(flag({ description: 'Include released and failed hosts.' })) }),
        response: answers({ 200: answer('Oldest first.', { hosts: Type.Array(Host) }) }),
      },
    },
    async (request) => ({ hosts: await listHosts(context, request.actor, request.query) }),
  )
  app.post(
    '/v1/admin/mac-hosts',
    {
      schema: {
        operationId: 'allocateMacHost',
        summary: 'Allocate a Mac dedicated host',
        description: 'The host is billed for at least 24 hours. Each request allocates one, so list the hosts before you retry.',
        tags,
        querystring: nothing,
        body: closed({ type: name(), zone: name(), backend: may(name()), project: may(name()) }),
        response: answers({ 202: answer('The host, which is being allocated.', { host: Host }) }),
      },
    },
    async (request, reply) => {
      const host = await allocateHost(context, request.actor, request.body)
      reply.code(202)
      return { host }
    },
  )
  app.delete(
    '/v1/admin/mac-hosts/:id',
    {
      schema: {
        operationId: 'releaseMacHost',
        summary: 'Release a Mac dedicated host',
        description: 'Fails with in_use unless the host is empty. The release waits for the end of the first 24 hours.',
        tags,
        params: closed({ id: name() }),
        querystring: nothing,
        response: answers({ 200: answer('The host.', { host: Host }) }),
      },
    },
    async (request) => ({ host: await releaseHost(context, request.actor, request.params.id) }),
  )
}
