import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { credentialFor, parseCredentials } from '../../../src/swarm/git/credentials.ts'
import { defaultLimits, openRepository, type RepositoryOptions } from '../../../src/swarm/git/repository.ts'
import { startGitServer, type GitServer, type GitServerOptions } from '../../support/git-server.ts'
import { makeRepository, scratchFolder } from '../../support/git.ts'
import { mentions } from '../../support/mentions.ts'
import { serviceOr } from '../../support/services/skip.ts'

const available = (): boolean => {
  try {
    execFileSync('sh', ['-c', 'command -v openssl && test -x "$(git --exec-path)/git-http-backend"'], { stdio: 'ignore' })
    return true
  } catch {
    return false
  }
}

serviceOr(
  'git over https',
  available(),
  'apt-get install git openssl',
)('a repository over https', () => {
  let scratch: ReturnType<typeof scratchFolder>
  let server: GitServer | null = null
  let commit: string
  beforeEach(() => {
    scratch = scratchFolder()
    commit = makeRepository(join(scratch.folder, 'ops')).commit({ f: '1' })
  })
  afterEach(async () => {
    await server?.close()
    scratch.remove()
  })

  const serve = async (options: Partial<GitServerOptions> = {}) => {
    server = await startGitServer({ folder: scratch.folder, ...options })
    const running = server
    return {
      running,
      fetch: (changes: Partial<RepositoryOptions> = {}, signal?: AbortSignal) =>
        openRepository({
          url: `${running.url}/ops/.git`,
          cache: join(scratch.folder, 'cache'),
          credential: null,
          limits: defaultLimits,
          environment: running.environment,
          ...changes,
        }).fetch('main', signal),
    }
  }
  const secret = { username: 'bob', password: 'hunter22-pass' }

  it('is fetched without a prompt, with a credential that is in no command line', async () => {
    const { fetch, running } = await serve({ basic: 'bob:hunter22-pass' })
    expect(await fetch({ credential: secret })).toMatchObject({ ok: true, commit })
    expect(running.commandLines()).toContain('git-remote-https')
    expect(running.commandLines()).not.toMatch(/hunter22|Ym9iOmh1bnRlcjIy/)
    expect(await fetch({ cache: join(scratch.folder, 'c2') })).toEqual({
      ok: false,
      message: mentions('requires a credential'),
    })
    const wrong = await fetch({ cache: join(scratch.folder, 'c3'), credential: { ...secret, password: 'hunter22-wrong' } })
    expect(wrong).toEqual({ ok: false, message: mentions('rejected', 'credential') })
  })

  it('follows no redirect, so that a credential goes nowhere else', async () => {
    const { fetch, running } = await serve({
      instead: (request, response) => {
        if (request.url?.startsWith('/elsewhere')) return false
        response.writeHead(301, { location: `/elsewhere${request.url}` }).end()
        return true
      },
    })
    expect(await fetch({ credential: secret })).toEqual({ ok: false, message: expect.stringMatching(/redirected.*301.*\.git/) })
    expect(running.requests().filter((one) => one.includes('elsewhere'))).toEqual([])
  })

  it('refuses a server with an untrusted certificate', async () => {
    const { fetch } = await serve()
    expect((await fetch()).ok).toBe(true)
    const result = await fetch({ cache: join(scratch.folder, 'c2'), environment: { PATH: process.env['PATH'] } })
    expect(result).toEqual({ ok: false, message: expect.stringContaining('SSL_CERT_FILE') })
  })

  it('trusts a private CA in SSL_CERT_FILE', async () => {
    const { fetch, running } = await serve()
    const { PATH, GIT_SSL_CAINFO: SSL_CERT_FILE } = running.environment
    expect(await fetch({ environment: { PATH, SSL_CERT_FILE } })).toMatchObject({ ok: true, commit })
  })

  it('does not take 401 in a URL for a credential error', async () => {
    const { fetch, running } = await serve()
    expect(await fetch({ url: `${running.url}/room401.git` })).toEqual({ ok: false, message: expect.stringContaining('not found') })
  })

  it('treats a maintenance page as a failure, never as an empty repository', async () => {
    const { fetch } = await serve({
      instead: (_, response) => (response.writeHead(200, { 'content-type': 'text/html' }).end('<html>maintenance</html>'), true),
    })
    expect((await fetch()).ok).toBe(false)
  })

  it('times out on a server that does not respond, and stops at once when aborted', async () => {
    const { fetch } = await serve({ instead: () => true })
    expect(await fetch({ limits: { ...defaultLimits, timeoutMs: 1500 } })).toEqual({ ok: false, message: 'git timed out after 1.5 s' })
    expect(await fetch({}, AbortSignal.timeout(500))).toEqual({ ok: false, message: 'stopped' })
  })

  it('reduces a server’s output to one line without control characters', async () => {
    const { fetch } = await serve({
      instead: (_, response) => (response.writeHead(500, { 'content-type': 'text/plain' }).end('\u001b[31mpassword=hunter22\n'), true),
    })
    const result = await fetch()
    expect(result.ok ? '' : result.message).not.toMatch(/hunter22|\p{Cc}/u)
    expect(result.ok).toBe(false)
  })
})

it('a credential applies only to its host and the paths below its own', () => {
  const parsed = parseCredentials('# c\nhttps://a:p%40x@example.org\nhttps://b:q@example.org/team\n')
  const lines = parsed.ok ? parsed.lines : []
  expect(credentialFor('https://example.org/x.git', lines)).toEqual({ username: 'a', password: 'p@x' })
  expect(credentialFor('https://example.org/team/x.git', lines)?.username).toBe('b')
  expect(credentialFor('https://example.org/teams/x.git', lines)?.username).toBe('a')
  expect(credentialFor('https://example.org.evil.org/x', lines)).toBeNull()
  expect(credentialFor('https://example.org:8443/x', lines)).toBeNull()
  expect(credentialFor('/srv/x', lines)).toBeNull()
})

it.each(['http://a:hunter22@h', 'https://h', 'hunter22', 'https://a@h', 'https://a:hunter22%@h', 'https://a:hunter22%0ax@h'])(
  'an invalid credentials line is reported only by its number',
  (line) => {
    const parsed = parseCredentials(`https://a:b@h\n${line}`)
    expect(parsed).toMatchObject({ ok: false, line: 2 })
    expect(JSON.stringify(parsed)).not.toContain('hunter22')
  },
)
