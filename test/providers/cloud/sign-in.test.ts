/** An outage of a sign-in service is a failed call, and only a rejection asks for a new sign-in. */
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { errorText } from '../../../src/lib/redact.ts'
import { context } from '../../../src/plugin/conformance/request.ts'
import { sourcesOf } from '../../../src/providers/aws/credentials.ts'
import { createAwsProvider } from '../../../src/providers/aws/index.ts'
import { sdkToken } from '../../../src/providers/azure/credentials.ts'
import { azureWorld } from '../azure/support.ts'
import { testWorld } from '../gcp/support.ts'

const stub = (variables) => {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
}

/** A sign-in service that answers every request with this status, and a home folder. */
const service = async (status, body = '{"error":"invalid_grant"}') => {
  const server = createServer((_request, response) => response.writeHead(status).end(body))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const home = mkdtempSync(join(tmpdir(), 'lh-sign-in-'))
  onTestFinished(() => {
    server.close().closeAllConnections()
    rmSync(home, { recursive: true })
  })
  const write = (name, text) => {
    writeFileSync(join(home, name), text)
    return join(home, name)
  }
  stub({ NO_PROXY: '127.0.0.1' })
  return { url: `http://127.0.0.1:${server.address().port}`, home, write }
}

const outcomes = [
  [503, 'failed'],
  [400, 'credentials'],
]

it.each(outcomes)("on GCP, HTTP %i from the token service is '%s'", async (status, failure) => {
  const { gcp, provider } = await testWorld()
  const { url, write } = await service(status)
  const account = { type: 'external_account', audience: 'test', subject_token_type: 'urn:ietf:params:oauth:token-type:jwt' }
  const source = { token_url: url, credential_source: { file: write('subject', 'dummy') } }
  const credentialsFile = write('credentials.json', JSON.stringify({ ...account, ...source }))
  const answer = await provider.scope({ ...gcp.settings, project: 'test-project', credentialsFile }, context())
  expect(answer.kind).toBe('unknown')
  expect([answer.isUnauthenticated === true, answer.error.includes('gcloud auth')]).toEqual(Array(2).fill(failure === 'credentials'))
})

const awsProfile = ({ url, home, write }, settings) => {
  const files = { AWS_CONFIG_FILE: write('config', `[profile work]\n${settings}`), AWS_SHARED_CREDENTIALS_FILE: write('credentials', '') }
  stub({ ...files, HOME: home, AWS_ENDPOINT_URL: url, AWS_MAX_ATTEMPTS: '1' })
  const config = createAwsProvider({ installation: 'testinst' }).parseConfig({ regions: ['us-east-1'], profile: 'work' })
  return sourcesOf(config, 'us-east-1')[0]()
}

it.each(outcomes)("on AWS, HTTP %i for a web identity is '%s'", async (status, failure) => {
  const sts = await service(status, '<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>')
  const settings = `role_arn=arn:aws:iam::123456789012:role/ci\nweb_identity_token_file=${sts.write('token', 'dummy')}\n`
  await expect(awsProfile(sts, settings)).rejects.toMatchObject({ failure })
})

it.each(outcomes)("on AWS, HTTP %i from single sign-on is '%s'", async (status, failure) => {
  const sso = await service(status)
  mkdirSync(join(sso.home, '.aws/sso/cache'), { recursive: true })
  const token = JSON.stringify({ accessToken: 'dummy', expiresAt: '2999-01-01T00:00:00Z' })
  sso.write(`.aws/sso/cache/${createHash('sha1').update(sso.url).digest('hex')}.json`, token)
  const settings = `sso_start_url=${sso.url}\nsso_region=us-east-1\nsso_account_id=123456789012\nsso_role_name=dev\n`
  await expect(awsProfile(sso, settings)).rejects.toMatchObject({ failure })
})

it.each([
  ['an unreachable authority', 'failed', 'dummy'],
  ['a missing secret', 'credentials', undefined],
])("on Azure, %s is '%s'", async (_name, failure, secret) => {
  const { config } = await azureWorld({ credential: 'environment' })
  const authority = createServer().on('connection', (socket) => socket.resetAndDestroy())
  await once(authority.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void authority.close())
  stub({ AZURE_TENANT_ID: 'tenant', AZURE_CLIENT_ID: 'client', AZURE_CLIENT_SECRET: secret, NO_PROXY: '127.0.0.1' })
  stub({ AZURE_AUTHORITY_HOST: `https://127.0.0.1:${authority.address().port}` })
  await expect(sdkToken(config, context().signal)).rejects.toMatchObject({ failure })
})

const claims = Buffer.from('{"access_token":{"acrs":{"essential":true,"values":["p1"]}}}').toString('base64')

it.each([
  [`Bearer error="insufficient_claims", claims="${claims}"`, true],
  ['Bearer error="invalid_token"', false],
  ['Bearer claims="$(reboot)"', false],
])("Azure's answer %s prints the sign-in command with its challenge: %s", async (challenge, isPrinted) => {
  const azure = await azureWorld()
  const body = { error: { code: 'RequestDisallowedByAzure', message: 'Resource was disallowed by Azure.' } }
  azure.inject(({ method }) => method === 'PUT' && { status: 401, headers: { 'www-authenticate': challenge }, body })
  const { message } = await azure.provider.create(azure.request(), context())
  const [, printed] =
    /"az logout", and then "az login --tenant \S+ --scope \S+\/\.default --claims-challenge '?([^'"]+)/.exec(errorText(message)) ?? []
  expect(printed).toBe(isPrinted ? claims : undefined)
})
