/** `/openapi.json` from the very schemas that validate. */
import swagger from '@fastify/swagger'
import type { Api } from './app.ts'

interface Operation {
  requestBody?: { required?: boolean; content?: Record<string, { schema?: { required?: string[] } }> }
}

/** A body without a field that must be there may be left out; the plugin calls every body required. */
const bodyMayBeMissing = (operation: Operation): void => {
  const { requestBody } = operation
  if (requestBody) requestBody.required = (requestBody.content?.['application/json']?.schema?.required ?? []).length > 0
}

/** The document, once every route is there. */
export const apiDocument = (app: Api): string => {
  const document = app.swagger()
  for (const path of Object.values(document.paths ?? {}))
    for (const operation of Object.values(path as Record<string, Operation>)) bodyMayBeMissing(operation)
  return JSON.stringify(document)
}

export const describeApi = async (app: Api, version: string): Promise<void> => {
  await app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Leasehold',
        version,
        description:
          'Leases resources and deletes expired and orphaned ones. Errors are `{error, message, …}` with a stable code. Times are ISO 8601 UTC with milliseconds. Unknown fields are rejected.',
        license: { name: 'Apache-2.0', identifier: 'Apache-2.0' },
      },
      servers: [{ url: '/' }],
      components: {
        securitySchemes: {
          bearer: {
            type: 'http',
            scheme: 'bearer',
            description:
              'An API token (`lhx_…`), a browser session (`lhs_…`), the OIDC token of a CI job, or a lease token (`lht_…`), which can only read, enter, renew and release its lease.',
          },
        },
      },
      security: [{ bearer: [] }],
      tags: [
        { name: 'leases' },
        { name: 'reads', description: 'Instances, findings and events.' },
        { name: 'admin', description: 'Leases of all owners.' },
        { name: 'tokens' },
        { name: 'sessions', description: 'Browser sign-in.' },
        { name: 'projects' },
        { name: 'backends' },
        { name: 'holds', description: 'Protection of resources from deletion.' },
        { name: 'fleets', description: 'Warm pools of boxes.' },
        { name: 'freezes', description: 'Emergency stop for deletions.' },
        { name: 'removals', description: 'Deletions in progress and their manual review.' },
        { name: 'applications', description: 'GitOps sync and prune of Docker Swarm stacks.' },
        { name: 'sweeps', description: 'Inventory sweeps, their verdicts and the evidence.' },
        { name: 'service', description: 'Coordinator health, status and metrics.' },
      ],
    },
    refResolver: { buildLocalReference: (json, _baseUri, _fragment, i) => (typeof json['$id'] === 'string' ? json['$id'] : `Schema${i}`) },
  })
}
