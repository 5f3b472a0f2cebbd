/** The action with tokens from a real OIDC provider. */
import { expect, it, onTestFinished } from 'vitest'
import { isCreate, startGateway, startWorld } from '../support/gateway.ts'
import { githubJob, startIssuer } from '../support/oidc.ts'
import { until } from '../support/until.ts'
import { startJob } from './runner.ts'

it("cancels an unanswered create with another token of the same job, but not with another repository's", async () => {
  const [issuer, audience] = [await startIssuer(), 'https://lh.example']
  const rules = [{ claims: { repository_owner_id: 7 }, project: 'default' }]
  const world = await startWorld({ LEASEHOLD_OIDC: JSON.stringify({ github: { type: 'github', issuer: issuer.url, audience, rules } }) })
  onTestFinished(() => world.stop())
  let value = await issuer.jwt(githubJob)
  const endpoint = await startGateway('', () => ({ status: 200, body: { value } }))
  const { url } = await startGateway(world.url, (one) => (isCreate(one) ? 'swallow' : null))
  const env = { ACTIONS_ID_TOKEN_REQUEST_URL: `${endpoint.url}/token?api-version=2.0`, ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'request-token' }
  const job = startJob({ url, audience, backend: 'sim' }, { env })
  const main = job.main()
  await until(async () => (await world.machines()).length === 1, 'the machine exists')
  main.signal('SIGKILL')
  await main.ended

  value = await issuer.jwt({ ...githubJob, repository: 'acme/other', repository_id: '102' })
  expect((await job.post()).log).toContain('::warning::')
  expect(await world.lease(job.state().leaseID)).toMatchObject({ owner: 'github:101', cleanup: { state: 'none' } })

  value = await issuer.jwt(githubJob)
  expect(await job.post()).toEqual({ status: 0, log: expect.not.stringContaining('::warning::') })
  await world.gone(job.state().leaseID)
  expect(await world.machines()).toEqual([])
})
