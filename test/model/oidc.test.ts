import { readFileSync } from 'node:fs'
import { Ajv } from 'ajv'
import { describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { reuseKey } from '../../src/model/lease/reuse.ts'
import { parseIssuers } from '../../src/model/oidc/issuers.ts'
import { matchJob, matchPerson, relevantClaims } from '../../src/model/oidc/match.ts'
import { oidcSchema } from '../../src/model/oidc/schema.ts'

const url = 'https://id.example'
const issuerOf = (type, claims, more = {}, rule = {}) => {
  const own = type === 'dashboard' ? { clientId: 'c' } : { audience: 'lh' }
  return parseIssuers(JSON.stringify({ x: { type, issuer: url, ...own, rules: [{ claims, project: 'p', ...rule }], ...more } }))[0]
}

describe('the setting oidc', () => {
  it.each([
    ['github', { repository: 'acme/web' }, /rule 1: it must pin repository_id or repository_owner_id.*gh api/],
    ['github', {}, /must pin/],
    ['github', { repository_id: '1*' }, /must pin/],
    ['github', { repository_id: [1, '*'] }, /must pin/],
    ['github', { repository_id: [] }, /list of values/],
    ['github', { project_id: 1 }, /must pin/],
    ['gitlab', { project_path: 'acme/api' }, /project_id or namespace_id.*CI_PROJECT_ID/],
    ['dashboard', { preferred_username: 'ann' }, /cannot choose/],
    ['dashboard', { groups: ['ops', 'dev*'] }, /cannot choose/],
    ['dashboard', { email: '*example.com' }, /cannot choose/],
    ['dashboard', { email: 'ann@*' }, /cannot choose/],
    ['dashboard', { sub: 1e20 }, /put it in quotes/],
  ])('rejects a %s rule with %j', (type, claims, message) => {
    expect(() => issuerOf(type, claims)).toThrow(message)
  })

  it.each([
    [{ issuer: 'http://id.example' }, {}, /https/],
    [{ issuer: 'http://127.0.0.1.example' }, {}, /https/],
    [{ issuer: 'https://ann:pw@id.example' }, {}, /without credentials/],
    [{ clientSecret: 'pw' }, {}, /use clientSecretEnv or clientSecretFile$/],
    [{ clientSecretFile: 'secret' }, {}, /absolute/],
    [{ clientId: null }, {}, /needs clientId/],
    [{ audience: 'a' }, {}, /unknown key "audience"/],
    [{}, { project: null }, /project must be/],
    [{}, { role: 'root' }, /role must be/],
  ])('rejects %j %j', (more, rule, message) => {
    expect(() => issuerOf('dashboard', { sub: 'ann' }, more, rule)).toThrow(message)
  })

  it('rejects a CI issuer that is listed twice, and a name that lease tokens use', () => {
    const one = { type: 'github', rules: [] }
    expect(() => parseIssuers(JSON.stringify({ a: one, b: one }))).toThrow(/twice/)
    expect(() => parseIssuers(JSON.stringify({ lease: one }))).toThrow(/reserved/)
  })

  it('accepts the examples of the guide, and so does its schema', () => {
    const guide = readFileSync(new URL('../../docs/guide/oidc.md', import.meta.url), 'utf8')
    const examples = [...guide.matchAll(/```yaml\n(.*?)```/gs)].flatMap(([, text]) => parse(text).oidc ?? [])
    const validate = new Ajv({ allowUnionTypes: true }).compile(oidcSchema)
    expect(examples.map((one) => [parseIssuers(JSON.stringify(one))[0].type, validate(one)])).toEqual([
      ['github', true],
      ['gitlab', true],
      ['dashboard', true],
    ])
    expect(validate({ x: { type: 'github', rules: [{ claims: { repository_id: 1 } }] } })).toBe(false)
  })
})

describe('matching', () => {
  const job = { aud: 'lh', repository_id: '1', project_id: '1', event_name: 'push', pipeline_source: 'push' }
  const ids = { repository_id: 1, project_id: 1 }
  const matches = (type, rule, claims) => matchJob(issuerOf(type, { ...ids, ...rule }), { ...job, ...claims }).kind === 'matched'

  it.each([
    ['push', 1],
    ['pull_request', 1],
    ['pull_request_target', 2],
    ['issue_comment', 2],
  ])('gives two runs of %s %i boxes for one reuse name', (event_name, count) => {
    const issuer = issuerOf('github', { ...ids, event_name })
    const keyOf = (run_id) => reuseKey('p', 'owner', 'dev', matchJob(issuer, { ...job, event_name, run_id }).identity.job)
    expect(new Set(['1', '1', '2'].map(keyOf)).size).toBe(count)
  })

  it.each([
    ...['pull_request', 'pull_request_target', 'pull_request_review', 'pull_request_review_comment'].map((one) => [
      'github',
      'event_name',
      one,
    ]),
    ...['merge_request_event', 'external_pull_request_event', 'parent_pipeline'].map((one) => ['gitlab', 'pipeline_source', one]),
  ])('on %s, needs %s to name %s without a wildcard', (type, claim, event) => {
    const rules = [{}, { [claim]: '*' }, { [claim]: `${event}*` }, { [claim]: ['push', event] }]
    expect(rules.map((rule) => matches(type, rule, { [claim]: event }))).toEqual([false, false, false, true])
    expect([matches(type, {}, {}), matches(type, {}, { [claim]: undefined })]).toEqual([true, false])
  })

  it.each([
    ['refs/tags/v*', 'refs/tags/v1.2', true],
    ['refs/tags/v*', 'refs/heads/refs/tags/v1', false],
    ['main', 'main2', false],
    ['v1.2', 'v1x2', false],
    ['a*b*c', 'a-b-c', true],
    ['ab*bc', 'abc', false],
    ['*', undefined, false],
    [true, 'true', true],
    [['a', 'b'], ['c', 'b'], true],
  ])('compares %j with %j: %s', (pattern, ref, expected) => {
    expect(matches('github', { ref: pattern }, { ref })).toBe(expected)
  })

  it("prefers a rule's audience, and ignores a trailing slash", () => {
    const issuer = issuerOf('github', ids, {}, { audience: 'https://lh.example' })
    const kinds = ['lh', 'https://lh.example/', ['x', 'https://lh.example'], undefined].map((aud) => matchJob(issuer, { ...job, aud }).kind)
    expect(kinds).toEqual(['wrong-audience', 'matched', 'matched', 'wrong-audience'])
  })

  it('signs in with Microsoft Entra, which has no scope groups and verifies no address', () => {
    const iss = 'https://login.microsoftonline.com/9188040d-0000-4000-8000-000000000001/v2.0'
    const entra = issuerOf('dashboard', { oid: 'o1' }, { issuer: iss, scopes: ['groups'] })
    expect(entra.scopes).toEqual(['openid', 'email', 'profile'])
    expect(issuerOf('dashboard', { oid: 'o1' }, { scopes: ['groups'] }).scopes).toEqual(['openid', 'email', 'groups'])
    const claims = relevantClaims(entra, { iss, sub: 'AAA', oid: 'o1', email: 'ann@example.com', preferred_username: 'ann@example.com' })
    expect(matchPerson(entra, claims).identity).toMatchObject({ name: 'x:ann@example.com (AAA)', owner: 'x:AAA' })
  })

  it('trusts an email address only if it is verified, and keeps the owner when it changes', () => {
    const of = (email, email_verified) =>
      matchPerson(issuerOf('dashboard', { email: '*@Example.com' }), { iss: url, sub: '1', email, email_verified }).identity
    expect(of('Ann@example.com', true)).toEqual({ name: 'x:ann@example.com', owner: 'x:1', role: 'user', project: 'p' })
    expect(of('other@example.com', 'true').owner).toBe('x:1')
    for (const refused of [['a@example.com', 'false'], ['a@example.com'], ['a@example.com.org', true]])
      expect(of(...refused)).toBeUndefined()
  })
})
