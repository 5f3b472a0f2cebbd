import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { errorText } from '../../../src/lib/redact.ts'
import { context } from '../../../src/plugin/conformance/request.ts'
import { otherAccountKey } from '../../support/aws/proxy.ts'
import { withAws } from '../../support/aws/suite.ts'
import { awsWorld, type AwsWorld } from './support.ts'

withAws('AWS credentials', () => {
  let world: AwsWorld
  let folder: string
  beforeEach(async () => {
    world = await awsWorld()
    folder = mkdtempSync(join(tmpdir(), 'leasehold-aws-'))
  })
  afterEach(async () => {
    vi.useRealTimers()
    rmSync(folder, { recursive: true })
    await world.dispose()
  })
  const scopeOf = (config) => world.provider.scope(config, context())
  const writeProfile = (name: string, key: string) => {
    writeFileSync(join(folder, 'credentials'), `[${name}]\naws_access_key_id=${key}\naws_secret_access_key=dummy\n`)
    return join(folder, 'credentials')
  }

  it('come from the default chain, and the endpoint from AWS_ENDPOINT_URL', async () => {
    expect(await scopeOf({})).toMatchObject({ kind: 'known', scope: `aws:${world.proxy.account}` })
  })

  it('are reported as missing, with the next step', async () => {
    vi.stubEnv('AWS_ACCESS_KEY_ID', undefined)
    expect(errorText((await scopeOf({})).error)).toMatch(/^no usable AWS credentials were found \([^*]*\)\. Run "aws login"/)
    expect((await scopeOf({ envPrefix: 'NONE' })).error).toMatch(/Set NONE_ACCESS_KEY_ID and NONE_SECRET_ACCESS_KEY/)
    expect(world.proxy.calls).toEqual([])
  })

  it('are reported as expired', async () => {
    world.proxy.refuse(/^GetCallerIdentity$/, 'ExpiredToken', { status: 403 })
    await expect(world.provider.completeConfig({}, context())).rejects.toThrow(/credentials have expired.*aws sso login/)
  })

  it('of a named profile never fall back to the default chain', async () => {
    const credentialsFile = writeProfile('ci', 'ci-key')
    expect(await scopeOf({ credentialsFile, profile: 'typo' })).toMatchObject({ error: expect.stringContaining('for profile typo') })
    expect((await scopeOf({ credentialsFile, profile: 'ci' })).kind).toBe('known')
    expect(world.proxy.calls.map(({ accessKey }) => accessKey)).toEqual(['ci-key'])
  })

  it('are identified once, and again when their file has changed', async () => {
    const config = { credentialsFile: writeProfile('default', 'first') }
    vi.useFakeTimers({ toFake: ['Date'] })
    const before = await scopeOf(config)
    vi.advanceTimersByTime(61_000)
    expect(await scopeOf(config)).toEqual(before)
    expect(world.proxy.calls).toHaveLength(1)
    writeProfile('default', otherAccountKey)
    vi.advanceTimersByTime(61_000)
    expect((await scopeOf(config)).scope).not.toBe(before.scope)
  })

  it('are identified in another region if the first is down', async () => {
    world.proxy.refuse(/./, 'ServiceUnavailable', { status: 503, when: ({ region }) => region === 'us-east-1' })
    expect((await scopeOf({ regions: ['us-east-1'] })).kind).toBe('unknown')
    expect((await scopeOf({ regions: ['us-east-1', 'us-east-2'] })).kind).toBe('known')
  })
})
