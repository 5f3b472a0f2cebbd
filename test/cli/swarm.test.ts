import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { mentions } from '../support/mentions.ts'
import { sandbox, type Result, type Sandbox } from './run-cli.ts'

let box: Sandbox
let folder: string
beforeEach(() => {
  // An unreachable address: the command sends no request.
  box = sandbox('http://127.0.0.1:9')
  folder = join(box.root, 'repository')
})
afterEach(() => box.remove())

const put = (files: Record<string, string>): void => {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(join(folder, path, '..'), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
}
const validate = (...words: string[]): Promise<Result> => box.run(['swarm', 'validate', ...words])

const releases = 'releases:\n- name: web\n  compose: [compose.yml]\n  values: [values.yml]\n'
const compose = 'services:\n  web: {image: "web:${TAG}", configs: [site]}\nconfigs: {site: {file: ../shared/site.conf}}\n'

describe('swarm validate', () => {
  it('reports a value that Swarm would reject', async () => {
    put({ 'releases.yaml': releases, 'compose.yml': 'services:\n  web: {image: "Web:1"}\n', 'values.yml': '' })
    const result = await validate('--file', 'releases.yaml')
    expect(result.status).toBe(2)
    expect(result.out + result.err).toContain('service web_web: image "Web:1" is not a valid reference')
  })

  it.each([
    ['environment: {V: 1.30}', mentions('compose.yml:2:', '"1.30"', '"1.3"')],
    ['restart: "no"', mentions('compose.yml:2:', 'restart_policy.condition')],
  ])('fails for %s, which Docker deploys differently', async (setting, out) => {
    put({ 'releases.yaml': releases, 'compose.yml': `services:\n  web: {image: x, ${setting}}\n`, 'values.yml': '' })
    expect(await validate('--file', 'releases.yaml')).toMatchObject({ status: 2, out })
  })

  it('says what the releases of a good file are made of, and ends with 0', async () => {
    put({ 'deploy/releases.yaml': releases, 'deploy/compose.yml': compose, 'deploy/values.yml': 'TAG: 1\n', 'shared/site.conf': 'x' })
    expect(await validate('--file', 'deploy/releases.yaml')).toEqual({
      status: 0,
      out: 'deploy/releases.yaml: ok, releases: web (1 service, 1 network, 1 config)\n',
      err: '',
    })
  })

  it('shows warnings and still ends with 0', async () => {
    put({ 'releases.yaml': releases, 'compose.yml': 'services:\n  web: {image: x, mac_address: a}\n', 'values.yml': '' })
    const { status, out } = await validate('--file', 'releases.yaml')
    expect(status).toBe(0)
    expect(out).toMatch(/^warning: compose.yml:2:19: services.web.mac_address is ignored by Swarm.*\nreleases.yaml: ok/)
    expect(JSON.parse((await validate('--file', 'releases.yaml', '--json')).out)).toMatchObject({
      ok: true,
      files: [{ faults: [], warnings: [{ file: 'compose.yml', line: 2 }] }],
    })
  })

  it('exits 2 and shows every error of every file with line, column and remedy, relative to the current folder', async () => {
    put({
      'deploy/releases.yaml': `${releases}- name: db\n  compose: [gone.yml]\n`,
      'deploy/compose.yml': 'services:\n  web:\n    image: "web:${TAG}"\n    pid: host\n',
      'deploy/values.yml': 'TAX: 1\n',
      'shared/site.conf': 'x',
      'applications.yaml': 'application: []\n',
    })
    const { status, out } = await validate('--file', 'deploy/releases.yaml', '--file', 'applications.yaml')
    expect(status).toBe(2)
    expect(out.split('\n')).toEqual([
      mentions('deploy/compose.yml:3:12:', 'TAG', '${TAG:-default}'),
      mentions('deploy/compose.yml:4:5:', 'services.web.pid', 'not supported'),
      mentions('deploy/releases.yaml:6:13:', 'deploy/gone.yml', 'not found'),
      'deploy/releases.yaml: 3 errors',
      mentions('applications.yaml:1:1:', 'applications:', 'releases:'),
      'applications.yaml: 1 error',
      '',
    ])
  })

  it('prints one object with --json, with the same exit code', async () => {
    put({ 'applications.yaml': 'applications:\n- name: x\n' })
    const { status, out, err } = await validate('--file', 'applications.yaml', '--json')
    expect({ status, err }).toEqual({ status: 2, err: '' })
    expect(JSON.parse(out)).toMatchObject({
      version: 1,
      ok: false,
      files: [
        {
          file: 'applications.yaml',
          kind: 'app-set',
          faults: [{ line: 2, column: 3, message: mentions('applications[0].source', 'mapping', 'null') }],
        },
      ],
    })
  })

  it('reads nothing outside of the repository, and follows a link within it', async () => {
    writeFileSync(join(box.root, 'outside.yml'), 'services: {web: {image: x}}')
    put({ 'r.yaml': 'releases:\n- {name: web, compose: [link.yml]}\n', 'real.yml': 'services: {web: {image: x}}' })
    symlinkSync('../outside.yml', join(folder, 'link.yml'))
    expect((await validate('--file', 'r.yaml')).out).toMatch(/symlink points outside/)
    put({ 'r2.yaml': 'releases:\n- {name: web, compose: [link2.yml]}\n' })
    symlinkSync('real.yml', join(folder, 'link2.yml'))
    expect((await validate('--file', 'r2.yaml')).status).toBe(0)
    put({ 'r3.yaml': 'releases:\n- {name: web, compose: [../outside.yml]}\n' })
    expect((await validate('--file', 'r3.yaml')).status).toBe(2)
  })

  it('refuses two releases that would create the same object', async () => {
    const two = (name: string): Record<string, string> => ({
      'r.yaml': 'releases:\n- {name: a, compose: [a.yml]}\n- {name: b, compose: [b.yml]}\n',
      'a.yml': 'services: {web: {image: x, networks: [net]}}\nnetworks: {net: {name: shared}}\n',
      'b.yml': `services: {web: {image: x, networks: [net]}}\nnetworks: {net: {name: ${name}}}\n`,
    })
    put(two('SHARED'))
    expect((await validate('--file', 'r.yaml')).out).toMatch(/^r\.yaml:3:10: release b .*network "SHARED".*release a\./)
    put(two('other'))
    expect((await validate('--file', 'r.yaml')).status).toBe(0)
  })

  it('needs a file, and says which is not there', async () => {
    expect((await validate()).status).toBe(2)
    expect(await validate('--file', 'no.yaml')).toMatchObject({ status: 2, out: 'no.yaml:1:1: file not found\nno.yaml: 1 error\n' })
  })

  it.each(['\n', '\r\n'])('names the lines of an env file whose quotes or comment reach the container (%j)', async (end) => {
    const lines = ['DSN="https://hunter22"', 'PORT=8080 # hunter22', '# A="x"', 'COLOR=#fff', 'JSON={"a": "b"}', "NAME='hunter22'", '']
    put({
      'r.yaml': 'releases:\n- {name: web, compose: [c.yml]}\n',
      'c.yml': 'services: {web: {image: x, env_file: e}}\n',
      e: lines.join(end),
    })
    const { out, err, status } = await validate('--file', 'r.yaml')
    const warned = [...(out + err).matchAll(/\be:(\d+):1: .*with its (\w+)/g)].map(([, line, kept]) => `${line} ${kept}`)
    expect([status, warned, (out + err).includes('hunter22')]).toEqual([0, ['1 quotes', '2 comment', '6 quotes'], false])
  })

  it('shows no value of a secret or a variable in any error', async () => {
    put({
      'r.yaml': 'releases:\n- {name: web, compose: [c.yml], values: [v.yml]}\n',
      'c.yml': 'services: {web: {image: x, deploy: {replicas: "${PW}"}, env_file: e}}\nsecrets: {s: {file: s.txt}}\n',
      'v.yml': 'PW: hunter22\n',
      e: 'bad name=hunter22\n',
      's.txt': '',
    })
    const { out, err, status } = await validate('--file', 'r.yaml')
    expect(status).toBe(2)
    expect(out + err).not.toContain('hunter22')
  })
})
