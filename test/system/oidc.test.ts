/** `leasehold serve` and `leasehold run` as real processes, with a real local OIDC provider. */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'
import { freePort, killCoordinators, leasehold, request, startCoordinator } from '../support/coordinator.ts'
import { gitlabJob, startIssuer } from '../support/oidc.ts'

const folderWith = (config) => {
  const folder = mkdtempSync(join(tmpdir(), 'oidc-'))
  writeFileSync(join(folder, 'leasehold.yml'), config)
  return folder
}

describe('a coordinator with OIDC issuers', () => {
  afterEach(killCoordinators)

  it.each([
    [
      '{ type: github, audience: a, rules: [{ claims: { repository: acme/web }, project: default }] }',
      /leasehold.yml:2: .*rule 1: .*gh api repos/,
    ],
    ['{ type: github, rules: [{ claims: { repository_id: 1 }, project: default }] }', /set its audience, or publicUrl/],
    ['{ type: dashboard, issuer: "http://127.0.0.1", clientId: c, rules: [] }', /set publicUrl/],
    [
      '{ type: dashboard, issuer: "http://127.0.0.1", clientId: c, clientSecretEnv: UNSET, rules: [] }\npublicUrl: https://a.example',
      /UNSET is empty/,
    ],
  ])('refuses to start with %s', async (issuer, message) => {
    const cwd = folderWith(`oidc:\n  ci: ${issuer}\n`)
    const { status, stderr } = await leasehold(['serve', '--port', '0'], { cwd, env: { LEASEHOLD_DATA: join(cwd, 'data') } })
    expect([status, stderr]).toEqual([2, expect.stringMatching(message)])
  })

  it('runs a command with the JWT as LEASEHOLD_TOKEN, until a restart without the rule', async () => {
    const [issuer, port] = [await startIssuer(), await freePort()]
    const url = `http://127.0.0.1:${port}`
    const rules = '[{ claims: { project_id: 202 }, project: default }]'
    const data = folderWith(`publicUrl: ${url}\noidc:\n  gitlab: { type: gitlab, issuer: "${issuer.url}", rules: ${rules} }\n`)
    const coordinator = await startCoordinator({ data, port })
    const [cwd, token] = [folderWith(''), await issuer.jwt(gitlabJob, url)]
    const env = { LEASEHOLD_URL: url, LEASEHOLD_TOKEN: token, LEASEHOLD_DATA: join(cwd, 'data') }
    const run = () => leasehold(['run', '--', 'echo', 'hello'], { cwd, env })
    expect(await run()).toMatchObject({ status: 0, stdout: 'hello\n' })
    const { leases } = (await request(coordinator, coordinator.token(), 'GET', '/v1/admin/leases')).body
    expect(leases).toMatchObject([{ owner: 'gitlab:202', state: 'released', cleanup: { state: 'gone' } }])

    await coordinator.stop()
    const LEASEHOLD_OIDC = JSON.stringify({
      gitlab: { type: 'gitlab', issuer: issuer.url, rules: [{ claims: { project_id: 1 }, project: 'typo' }] },
    })
    const restarted = await startCoordinator({ data, port, env: { LEASEHOLD_OIDC } })
    const refused = await run()
    expect([refused.status === 0, refused.stderr]).toEqual([false, expect.stringContaining('no rule grants this job access')])
    await restarted.stop()
    expect([coordinator, restarted].map((one) => one.log().includes('names a project that does not exist'))).toEqual([false, true])
    expect(restarted.log()).toContain('"project_id":"202"')
    expect(coordinator.log() + restarted.log() + refused.stderr).not.toContain(token.split('.')[2])
  })
})
