/** Projects and their backends. */
import { Type } from 'typebox'
import {
  addBackend,
  backendResources,
  createProject,
  deleteBackend,
  deleteProject,
  listBackends,
  listProjects,
  updateBackend,
} from '../../engine/admin/index.ts'
import { declaredWarnings } from '../../engine/admin/access/limit-gaps.ts'
import { answers, type Api, type Wiring } from '../app.ts'
import { backendBody, backendChangeBody, byName, ofProject, projectBody } from '../schemas/admin.ts'
import { answer, closed, may, nothing, oneOf, ref, text, textOrNull, withoutNulls } from '../schemas/kinds.ts'
import { Backend, Project } from '../schemas/views.ts'

export const backendResourceList = answer('The resources that exist.', {
  resources: Type.Array(closed({ kind: text(), location: text(), id: text() })),
  incomplete: textOrNull({ description: 'Why the listing may have missed some; null if it is complete.' }),
  failure: may(oneOf(['permission', 'credentials', 'unreadable'], { description: 'The class of that reason.' })),
})

export const projectRoutes = (app: Api, { context }: Wiring): void => {
  const tags = ['projects']
  app.get(
    '/v1/projects',
    {
      schema: {
        operationId: 'listProjects',
        summary: 'List projects',
        tags,
        querystring: nothing,
        response: answers({ 200: answer('Sorted by name. Includes deleted projects.', { projects: Type.Array(ref(Project)) }) }),
      },
    },
    async (request) => ({ projects: await listProjects(context, request.actor) }),
  )
  app.post(
    '/v1/projects',
    {
      schema: {
        operationId: 'createProject',
        summary: 'Create a project',
        tags,
        querystring: nothing,
        body: projectBody,
        response: answers({ 201: answer('The project.', { project: ref(Project) }) }),
      },
    },
    async (request, reply) => {
      const project = await createProject(context, request.actor, request.body.name)
      reply.code(201)
      return { project }
    },
  )
  app.delete(
    '/v1/projects/:name',
    {
      schema: {
        operationId: 'deleteProject',
        summary: 'Delete a project that has no live lease',
        description: 'The project drains: its backends remain until they have no managed resources. `default` cannot be deleted.',
        tags,
        params: byName,
        querystring: nothing,
        response: answers({ 200: answer('The deleted project.', { project: ref(Project) }) }),
      },
    },
    async (request) => ({ project: await deleteProject(context, request.actor, request.params.name) }),
  )
}

export const backendRoutes = (app: Api, { context }: Wiring): void => {
  const tags = ['backends']
  app.get(
    '/v1/backends',
    {
      schema: {
        operationId: 'listBackends',
        summary: 'List backends',
        tags,
        querystring: ofProject,
        response: answers({
          200: answer('Sorted by project and name. Includes draining backends.', { backends: Type.Array(ref(Backend)) }),
        }),
      },
    },
    async (request) => ({ backends: await listBackends(context, request.actor, request.query.project) }),
  )
  app.post(
    '/v1/backends',
    {
      schema: {
        operationId: 'addBackend',
        summary: 'Add a backend',
        description: 'Queries the provider for the account first, and fails with backend_unavailable if the account cannot be read.',
        tags,
        querystring: nothing,
        body: backendBody,
        response: answers({
          201: answer('The backend.', {
            backend: ref(Backend),
            warnings: may(
              Type.Array(text(), {
                description: 'One for each tag that acts as a keep label, and one if the monthly cap does not count the backend.',
              }),
            ),
          }),
        }),
      },
    },
    async (request, reply) => {
      const { warnings, ...backend } = await addBackend(context, request.actor, withoutNulls(request.body))
      reply.code(201)
      return { backend, ...(warnings ? { warnings } : {}) }
    },
  )
  app.get(
    '/v1/backends/:name/resources',
    {
      schema: {
        operationId: 'listBackendResources',
        summary: "List the resources with one ref in a backend's account",
        description: 'Lists the whole account, as a sweep does.',
        tags,
        params: byName,
        querystring: closed({ ...ofProject.properties, ref: text({ minLength: 1, maxLength: 100 }) }),
        response: answers({
          200: backendResourceList,
        }),
      },
    },
    ({ actor, params, query }) => backendResources(context, actor, params.name, query),
  )
  app.patch(
    '/v1/backends/:name',
    {
      schema: {
        operationId: 'updateBackend',
        summary: "Change a backend's settings",
        description:
          '`config` is merged into the stored settings, and null restores a default. The account must stay the same, unless `newAccount` moves the backend. A move fails with in_use while the backend has boxes or unfinished removals.',
        tags,
        params: byName,
        querystring: ofProject,
        body: backendChangeBody,
        response: answers({
          200: answer('The backend.', {
            backend: ref(Backend),
            warnings: may(
              Type.Array(text(), {
                description:
                  'One for each removed region that still has leases or undeleted resources, and for each tag that acts as a keep label. One if the monthly cap does not count the backend, and one if it is declared.',
              }),
            ),
          }),
        }),
      },
    },
    async ({ actor, params, body, query }) => {
      const { warnings, ...backend } = await updateBackend(context, actor, params.name, withoutNulls(body), query.project)
      return { backend, ...(warnings ? { warnings } : {}) }
    },
  )
  app.delete(
    '/v1/backends/:name',
    {
      schema: {
        operationId: 'deleteBackend',
        summary: 'Drain and delete a backend',
        description:
          'A backend with nothing open is deleted at once. Any other drains, and accepts no new leases. Fails with in_use while the backend has live leases.',
        tags,
        params: byName,
        querystring: ofProject,
        response: answers({
          200: answer('The removed backend.', {
            backend: ref(Backend),
            draining: may(Type.Boolean({ description: 'False if its name is free.' })),
            warnings: may(
              Type.Array(text(), { description: 'Why it drains, what may remain in an unreachable account, and whether it is declared.' }),
            ),
          }),
        }),
      },
    },
    async ({ actor, params, query }) => {
      const { warnings, draining, ...backend } = await deleteBackend(context, actor, params.name, query.project)
      warnings.push(...declaredWarnings(context, 'backend', backend.project, backend.name))
      return { backend, draining, ...(warnings.length > 0 ? { warnings } : {}) }
    },
  )
}
