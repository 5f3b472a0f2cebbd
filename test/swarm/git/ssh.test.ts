import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { repositoryProblem } from '../../../src/swarm/model/source.ts'
import { credentialFor, parseCredentials } from '../../../src/swarm/git/credentials.ts'
import { defaultLimits, openRepository } from '../../../src/swarm/git/repository.ts'
import { makeRepository, scratchFolder } from '../../support/git.ts'
import { serviceOr } from '../../support/services/skip.ts'
import { hasSshd, makeSshKey, startSshd } from '../../support/services/sshd.ts'

describe('SSH remotes', () => {
  it.each(['ssh://git@example.org/ops/edge.git', 'ssh://git@example.org:2222/~me/edge', 'git@example.org:ops/edge.git'])(
    'accepts %s',
    (url) => {
      expect(repositoryProblem(url)).toBeNull()
    },
  )

  it.each([
    'ssh://git:pw@example.org/a',
    'ssh://-oProxyCommand=x/a',
    'git@-oProxyCommand=x:a',
    'git@example.org:-u',
    "git@h:a';b",
    'ext::sh',
  ])('rejects %s', (url) => expect(repositoryProblem(url)).not.toBeNull())

  it('picks the key with the longest path, for both spellings', () => {
    const { lines } = parseCredentials('ssh://git@example.org /keys/all\nssh://git@example.org/ops/edge.git /keys/the edge\n')
    expect(credentialFor('git@example.org:ops/edge.git', lines)).toEqual({ keyFile: '/keys/the edge' })
    expect(credentialFor('ssh://git@example.org:22/ops/other.git', lines)).toEqual({ keyFile: '/keys/all' })
    for (const url of ['git@example.com:ops/edge.git', 'ssh://git@example.org:2222/a', 'https://example.org/a', '/srv/a'])
      expect(credentialFor(url, lines)).toBeNull()
    expect(parseCredentials('ssh://git@example.org key')).toMatchObject({ ok: false, line: 1 })
  })
})

serviceOr(
  'sshd',
  hasSshd,
  'apt-get install openssh-server',
)('a repository over SSH', () => {
  let scratch, server, commit, keyFile, knownHostsFile
  beforeEach(async () => {
    scratch = scratchFolder()
    commit = makeRepository(join(scratch.folder, 'ops')).commit({ f: '1' })
    keyFile = join(scratch.folder, 'my "100%" $(key)')
    knownHostsFile = join(scratch.folder, 'known %h hosts')
    server = await startSshd(scratch.folder, makeSshKey(join(scratch.folder, 'key')))
    writeFileSync(keyFile, readFileSync(join(scratch.folder, 'key')), { mode: 0o600 })
    writeFileSync(knownHostsFile, server.knownHost())
  })
  afterEach(async () => {
    await server.close()
    scratch.remove()
  })
  const fetch = (changes = {}) =>
    openRepository({
      url: `${server.origin}${scratch.folder}/ops`,
      cache: join(scratch.folder, 'cache'),
      credential: { keyFile },
      knownHostsFile,
      limits: defaultLimits,
      environment: process.env,
      ...changes,
    }).fetch('main')
  const refused = (text) => ({ ok: false, message: expect.stringContaining(text) })

  it('is fetched with a pinned host key, whatever the file names contain', async () => {
    expect(await fetch()).toMatchObject({ ok: true, commit })
  })

  it('is refused if the host key is different or unknown, and no key is learned', async () => {
    writeFileSync(knownHostsFile, server.knownHost(makeSshKey(join(scratch.folder, 'other'))))
    expect(await fetch()).toEqual(refused('host key differs'))
    writeFileSync(knownHostsFile, '')
    expect(await fetch()).toEqual(refused('host key is not in'))
    expect(readFileSync(knownHostsFile, 'utf8')).toBe('')
    expect(await fetch({ knownHostsFile: undefined })).toEqual(refused('gitKnownHosts'))
  })

  it('says what is wrong with the key', async () => {
    expect(await fetch({ credential: null })).toEqual(refused('gitCredentials'))
    expect(await fetch({ credential: { keyFile: '/nowhere' } })).toEqual(refused('cannot read'))
    makeSshKey(join(scratch.folder, 'other'))
    expect(await fetch({ credential: { keyFile: join(scratch.folder, 'other') } })).toEqual(refused('rejected'))
    chmodSync(keyFile, 0o644)
    expect(await fetch()).toEqual(refused('0600'))
  })
})
