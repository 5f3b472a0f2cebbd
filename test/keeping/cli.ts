/** The real commands against the API of a manual engine. */
import { onTestFinished } from 'vitest'
import { onlyToken } from '../../src/api/authenticate.ts'
import { createApi } from '../../src/api/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createMetrics } from '../../src/telemetry/metrics.ts'
import { sandbox } from '../cli/run-cli.ts'
import { root } from '../support/engine.ts'

export const cliOn = async ({ engine }) => {
  const token = 'lhx_test'
  const metrics = createMetrics({ ofProcess: false })
  const api = await createApi({
    context: engine.context,
    engine,
    version: 'test',
    log: silentLog,
    metrics,
    authenticator: onlyToken(token, root),
  })
  const box = sandbox(await api.listen({ host: '127.0.0.1', port: 0 }))
  box.environment.LEASEHOLD_TOKEN = token
  onTestFinished(async () => {
    box.remove()
    await api.close()
  })
  const run = (line) => box.run(line.split(' '))
  const status = async () => JSON.parse((await run('status --json')).out)
  const scrape = async () => (await api.inject({ url: '/metrics', headers: { authorization: `Bearer ${token}` } })).body
  return { run, status, scrape, queue: async () => (await status()).review.items }
}
