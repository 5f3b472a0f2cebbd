/** Access policies of cloud backends, and each cloud's orphan sweep as a whole. */
import { Type } from 'typebox'
import { backendPolicies } from '../../engine/admin/backends/policy.ts'
import { readProviderSweeps, runProviderSweeps } from '../../engine/admin/sweeps/provider-sweep.ts'
import { sweepModes } from '../../model/settings/sweep.ts'
import { answers, untilGone, type Api, type Wiring } from '../app.ts'
import { byName, ofProject } from '../schemas/admin.ts'
import { answer, anything, nothing, oneOf, orNull, ref, text } from '../schemas/kinds.ts'
import { Sweep } from '../schemas/sweeps.ts'
import { sweepWaitMs } from './sweeps.ts'

const config = Type.Object({
  enabled: Type.Boolean(),
  mode: oneOf([...sweepModes]),
  intervalSeconds: Type.Number(),
  graceSeconds: Type.Number(),
  regions: Type.Array(text()),
})
const sweeps = Type.Array(ref(Sweep), { description: 'One report per backend, newest first.' })

const orphanSweepRoutes = (app: Api, { context, closing }: Wiring, provider: string, title: string): void => {
  const path = `/v1/admin/${provider}-orphan-sweep`
  const common = { tags: ['sweeps'], querystring: nothing }
  app.get(
    path,
    {
      schema: {
        ...common,
        operationId: `get${title}OrphanSweep`,
        summary: `Read the sweep settings and the latest reports of all ${provider} backends`,
        response: answers({ 200: answer('`lastRun` is the newest report.', { config, lastRun: orNull(ref(Sweep)), sweeps }) }),
      },
    },
    async (request) => {
      const found = await readProviderSweeps(context, request.actor, provider)
      return { ...found, lastRun: found.sweeps[0] ?? null }
    },
  )
  const result = (description: string) => answer(description, { config, sweep: orNull(ref(Sweep)), sweeps })
  app.post(
    path,
    {
      schema: {
        ...common,
        operationId: `run${title}OrphanSweep`,
        summary: `Sweep all ${provider} backends now`,
        description: 'Waits up to 55 s for the reports. Fails with sweep_disabled if sweeps of this provider are off.',
        response: answers({ 200: result('`sweep` is the newest report.'), 202: result('Some sweeps are still `pending`.') }),
      },
    },
    async (request, reply) => {
      const ran = await runProviderSweeps(context, request.actor, provider, sweepWaitMs, untilGone(reply, closing))
      reply.code(ran.sweeps.some(({ state }) => state === 'pending') ? 202 : 200)
      return { ...ran, sweep: ran.sweeps[0] ?? null }
    },
  )
}

export const cloudRoutes = (app: Api, wiring: Wiring): void => {
  orphanSweepRoutes(app, wiring, 'aws', 'Aws')
  orphanSweepRoutes(app, wiring, 'azure', 'Azure')
  const policy = Type.Object({ name: oneOf(['report', 'full']), description: text(), document: anything() })
  app.get(
    '/v1/backends/:name/policy',
    {
      schema: {
        operationId: 'getBackendPolicy',
        summary: 'Read the least-privilege cloud policies of a backend',
        tags: ['backends'],
        params: byName,
        querystring: ofProject,
        response: answers({ 200: answer('A read-only policy and a full one.', { policies: Type.Array(policy) }) }),
      },
    },
    async ({ actor, params, query }) => ({ policies: await backendPolicies(wiring.context, actor, params.name, query.project) }),
  )
}
