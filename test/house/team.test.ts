/** Runs the team guide as if it were pasted whole into a shell, on free ports, and follows it on into the guides that it links. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { processesWith } from '../support/boxes.ts'
import { cleanEnvironment, executable, freePort } from '../support/coordinator.ts'
import { clientSecret, startIssuer } from '../support/oidc.ts'
import { until } from '../support/until.ts'

const [guide, oidc, backup] = ['team', 'oidc', 'backup'].map((name) =>
  readFileSync(join(import.meta.dirname, `../../docs/guide/${name}.md`), 'utf8'),
)
const blocks = (language) => [...guide.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'gms'))].map(([, block]) => block).join('')

/** The first command of a guide that starts with these words. */
const commandOf = (page, start) => new RegExp(`leasehold ${start}[^\`#\\n]*`).exec(page)[0]

/** The simulated cloud stands in for AWS, and a loopback issuer for the identity provider. */
const goIntoProduction = async (home, env) => {
  const [team, laptop, url] = [join(home, 'team'), join(home, 'laptop'), `http://127.0.0.1:${env.LEASEHOLD_PORT}`]
  const run = (line, cwd, HOME) =>
    promisify(execFile)('bash', ['-ec', line.replace(/https:\/\/leasehold\.example\.\w+/, url)], { cwd, env: { ...env, HOME } })
  const admin = async (line, folder = team) => (await run(line, folder, home)).stdout
  const person = (line) => run(line, laptop, laptop)
  const issuer = await startIssuer({ redirectUri: `${url}/` })
  const sso = /## Dashboard.*?```yaml\n(.*?)```/s
    .exec(oidc)[1]
    .replace('https://leasehold.example.com', url)
    .replace('https://id.example.com', issuer.url)
    .replace('/etc/leasehold', team)
    .replace("project: '*', role: admin", 'project: web')
  const config = readFileSync(join(team, 'leasehold.yml'), 'utf8').replace('web/lab', 'web/cloud').replace('process', 'simulated')
  writeFileSync(join(team, 'leasehold.yml'), config + sso)
  writeFileSync(join(team, 'oidc-secret'), clientSecret)
  cpSync(join(team, 'ana.token'), join(laptop, 'ana.token'))
  const serve = spawn(executable, ['serve'], { cwd: team, env, stdio: 'ignore' })
  const ended = once(serve, 'exit')
  onTestFinished(async () => {
    serve.kill()
    await ended
  })
  const isServing = () => until(async () => (await fetch(`${url}/v1/oidc/issuers`).catch(() => null))?.ok, 'the coordinator answers')
  await isServing()
  await until(async () => (await admin('leasehold backend list')).includes('cloud'), 'the new backend exists')
  await admin(commandOf(guide, 'backend remove'))
  expect((await person(commandOf(guide, 'login'))).stdout).toContain('as ana')

  const login = person(`${commandOf(oidc, 'login')} --no-open`)
  const [, request] = /login\/(\w+)/.exec(await once(login.child.stderr, 'data'))
  const post = async (path, body, headers = {}) => {
    const options = { method: 'POST', body: JSON.stringify(body), headers: { 'content-type': 'application/json', ...headers } }
    return (await fetch(`${url}/v1/${path}`, options)).json()
  }
  const started = await post('oidc/start', { issuer: 'sso' })
  const { secret } = await post('oidc/session', { issuer: 'sso', flow: started.flow, query: await issuer.authorize(started.url, 'ann') })
  expect(await post(`logins/${request}`, {}, { authorization: `Bearer ${secret}` })).not.toHaveProperty('error')
  const [, name] = / as (\S+)/.exec((await login).stdout)
  await person('leasehold warmup --slug dev')
  expect(await admin(`leasehold machines --owner ${name}`)).toMatch(/dev .* sso:ann@example.com /)
  expect(await admin(`leasehold usage --owner ${name} -o csv`)).toMatch(/"web","sso:ann",.*,"sso:ann@example.com"/)
  expect((await person('leasehold machines --owner anne')).stderr).toMatch(/no owner named "anne"(?!.*backup)/s)

  await admin(commandOf(backup, 'backup').replace('/var/backups/leasehold', home).replace('/var/lib/leasehold', 'data'))
  await admin(`${commandOf(backup, 'restore').replace('FILE', globSync(`${home}/*.db`)[0])} --yes`)
  await isServing()
  expect(await admin(commandOf(backup, 'status'))).toMatch(/stopped.*newer than a backup/s)
  expect((await person('leasehold machines')).stderr).toContain('newer than a backup')
  for (const sweep of [commandOf(backup, 'sweep'), 'leasehold sweep']) expect(await admin(sweep)).toContain('cloud')
  cpSync(team, join(home, 'copy'), { recursive: true })
  await expect(admin('leasehold list', join(home, 'copy'))).rejects.toThrow('did not create its leasehold.db')
  await admin(commandOf(backup, 'admin installation adopt --original-is-stopped'))
  await admin(commandOf(backup, 'findings'))
  await person('leasehold stop dev')

  mkdirSync(join(laptop, '.config/leasehold'), { recursive: true })
  writeFileSync(join(laptop, '.config/leasehold/leasehold.yml'), `url: ${url}`)
  expect((await person('leasehold init')).stderr).toMatch(/no longer use your coordinator.*init --repo/)
}

it('the team guide prints what it quotes, and leads on to production, single sign-on and a restore', { timeout: 240_000 }, async () => {
  const home = mkdtempSync(join(tmpdir(), 'team-'))
  const path = `${dirname(executable)}:${process.env.PATH}`
  const env = cleanEnvironment({ HOME: home, XDG_STATE_HOME: '', PATH: path, LEASEHOLD_PORT: String(await freePort()) })
  const shell = spawn('bash', ['-eu'], { cwd: home, env, detached: true })
  onTestFinished(() => {
    // After a failure, the coordinator is still running in the shell's process group.
    if (shell.exitCode !== 0 && processesWith('HOME', home).length > 0) process.kill(-(shell.pid as number), 'SIGKILL')
    rmSync(home, { recursive: true, force: true })
  })
  let output = ''
  for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (output += chunk))
  const closed = once(shell, 'close')
  shell.stdin.end(blocks('sh').replaceAll('7401', String(await freePort())))

  expect((await once(shell, 'exit'))[0], output).toBe(0)
  await closed
  expect(output.match(/^hello from \w+$/gm)).toEqual(['hello from ana', 'hello from cleo'])
  expect(output).toMatch(/^\{"type":/m)
  expect(output).not.toMatch(/^warning +limits/m)
  for (const line of blocks('text').trim().split('\n'))
    expect(output).toMatch(new RegExp(`^${line.split('…').map(RegExp.escape).join('.*')}$`, 'm'))
  await goIntoProduction(home, env)
})
