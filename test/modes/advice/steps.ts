/** A step is a command line, or a function of the computer. */
import { execFileSync } from 'node:child_process'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { vi } from 'vitest'
import { request as send } from '../../support/coordinator.ts'
import { isCreate, startGateway } from '../../support/gateway.ts'
import { until } from '../../support/until.ts'

export const busybox = 'leasehold-advice:1'
export const databaseImage = 'leasehold-advice-db:1'
export const id = 'lh_0123456789ab'
export const warm = `warmup --id ${id} --slug one`
export const make = 'run --reuse dev --slug one -- echo 1 > result'
export const hold = 'hold add one --reason evidence'
export const retain = 'stop one --retain'
export const enter = 'run --id one -- true'
export const explain = `explain ${id}`
export const stop = `stop ${id} --wait-timeout 2s`
export const detach = 'run --slug one --detach -- echo 1 > result; sleep 600'
export const useBusybox = `backend update boxes --set image=${busybox}`
export const fault = (op, effect) => `admin simulate fault add --op ${op} --effect ${effect}`
export const cleared = { fix: ['admin simulate fault clear'] }

export const reboot = (computer) => computer.reboot()
export const pass = (minutes) => (computer) => computer.pass(minutes)
export const tryTo = (line) => (computer) => computer.cli(line)
export const sql = (text) => (computer) => computer.sql(text)
export const shell =
  (script) =>
  ({ root }) =>
    execFileSync('sh', ['-ec', script], { cwd: join(root, 'a') })
export const shows =
  (line, text) =>
  ({ cli }) =>
    until(async () => (await cli(line)).out.includes(text), `${line} shows ${text}`)
export const repoFile =
  (file) =>
  ({ root, services }) =>
    writeFileSync(join(root, 'a/.leasehold.yml'), JSON.stringify({ services, ...file }))
const trusting = (line) => line.replace(/^(--direct )?(run|warmup)\b/, '$& --trust')
/** Gives each box of repository `a` a service with a volume. `databases` lists those volumes. */
export const withDatabase = (computer) => {
  const services = { db: { image: databaseImage, port: 8080, args: ['httpd', '-f', '-p', '8080'] } }
  repoFile({})({ ...computer, services })
  const trusted =
    (name) =>
    (line, ...more) =>
      computer[name](trusting(line), ...more)
  return {
    ...computer,
    services,
    cli: trusted('cli'),
    ok: trusted('ok'),
    begin: (flags, from) => computer.begin(`--trust ${flags}`, from),
    databases: async () =>
      (await computer.volumes()).filter(({ Name }) => Name.includes('.data-db-')).map(({ Name, CreatedAt }) => Name + CreatedAt),
  }
}
export const gitInit = shell('git init -q; echo 0 > result')
export const checkout = [useBusybox, gitInit]
/** A work tree's box that its next run replaces. */
export const outdated = (flags) => [gitInit, `run --reuse .${flags} -- echo 1 > result`, 'backend update boxes --set root=readonly']
export const simulate =
  (verb, kind, flags = '') =>
  async ({ ok, json }) =>
    ok(`admin simulate ${verb} ${(await json('admin simulate list')).find((one) => one.kind === kind).id}${flags}`)
export const keepLabel = simulate('set', 'machine', ' --tag DoNotDelete=true')
export const vanish = simulate('remove', 'machine')
export const removal =
  (verb, flags = '') =>
  (computer) =>
    computer.cli(`admin removals ${verb} ${computer.sql('select id from removals')[0].id}${flags}`)
export const loseClaim = ({ claims }) => rmSync(join(claims.folder, `${id}.json`))
export const interruptCreate = ({ claims }) => {
  const { claim } = claims.read(id)
  return claims.write(claim, { ...claim, labels: { ...claim.labels, state: 'provisioning' } })
}
export const damageLabels = async ({ root, json }) =>
  writeFileSync(join(root, 'direct/boxes', (await json('status one')).cloudID, 'labels'), 'half')
export const killRun =
  (name) =>
  async ({ begin, ok }) => {
    const { kill } = await begin(`--reuse ${name} --sync-back`)
    await ok(`run --reuse ${name} -- echo 1 > result`)
    await kill()
  }
export const duringRun = (flags, step) => async (computer) => {
  const { end } = await computer.begin(flags)
  await step(computer)
  return end()
}
export const denied = [warm, fault('delete', 'denied'), tryTo(stop)]
export const exhaust = sql("update removals set state = 'gave-up', retry_at = null")
export const tell = (verb) => (computer) => computer.docker(verb, computer.sql('select native_id from attempts')[0].native_id)
/** The Engine is shared, so the records get another Engine's id instead. */
export const resetEngine = async (computer) => {
  await computer.wipe()
  for (const table of ['backends', 'attempts']) computer.sql(`update ${table} set scope = scope || 'old'`)
  const { claim } = computer.claims.read(id)
  return computer.claims.write(claim, { ...claim, providerScope: `${claim.providerScope}old` })
}

/** Runs the command through a gateway to the coordinator. */
export const behind =
  (decide, line) =>
  async ({ coordinator, cli }) => {
    const { url } = await startGateway(coordinator.url, decide)
    return cli(line, 'a', { LEASEHOLD_URL: url, LEASEHOLD_TOKEN: coordinator.token() }).finally(() => vi.restoreAllMocks())
  }
export const refuse =
  (ending) =>
  ({ path }) =>
    path.includes(ending) && { status: 400, body: { error: 'bad_request', message: 'refused' } }
export const interrupt = (others) => (request) => {
  if (!isCreate(request)) return others(request)
  void request.send().then(() => process.emit('SIGINT'))
  return 'hold'
}
/** The create arrives, but its connection breaks, and each retry takes a minute. */
export const loseAnswer = (request) => {
  if (!isCreate(request)) return null
  void request.send().catch(() => {})
  const later = performance.now() + 61_000
  vi.spyOn(performance, 'now').mockReturnValue(later)
  throw new Error('cut')
}
export const asUser = (line) => async (computer) => {
  computer.user ??= await computer.json('admin token create pat')
  return computer.cli(line, 'a', { LEASEHOLD_TOKEN: computer.user.secret })
}
export const api =
  (method, path, body) =>
  async ({ coordinator }) => {
    const answer = await send(coordinator, coordinator.token(), method, `/v1/leases/${id}/${path}`, body)
    return { err: answer.body.message }
  }
export const missingMember = [
  'backend update boxes --set onMissingMember=stop',
  warm,
  fault('delete', 'denied --kind nic'),
  tryTo(stop),
  ...cleared.fix,
  simulate('remove', 'disk'),
  tryTo(stop),
]
export const checksOften = { env: { LEASEHOLD_LEASE_CHECK_SECONDS: '1', LEASEHOLD_ORPHAN_CLEANUP_MODE: 'delete' } }
export const lose = (policy) => [
  `backend update boxes --set terminatedSeconds=600 --set onMissingMember=${policy}`,
  warm,
  vanish,
  shows(`status ${id}`, 'resource_missing'),
]
/** The command outlasts the automatic cleanup that it starts. */
export const awaitCleaning = async ({ cli, root, settle }) => {
  const running = cli('run -- touch wait; while [ -e wait ]; do sleep 0.1; done')
  await until(() => existsSync(join(root, 'a/wait')), 'the command runs')
  await settle()
  rmSync(join(root, 'a/wait'))
  return running
}
/** In real time, for advice that the client chooses by its own clock. */
export const idleOut = async (computer) => {
  const { expiresAt } = await computer.json(`heartbeat ${(await computer.json('list'))[0].id} --idle 1s`)
  await until(() => Date.now() > Date.parse(expiresAt) + 1000, 'the lease expires')
  await computer.pass(1)
}
/** For a command that its TTL ends, whose earlier advice to extend the lease applied only until then. */
export const lastLine =
  (line) =>
  async ({ cli }) => ({ err: (await cli(line)).err.trim().split('\n').at(-1) })
export const forbidRetain = 'admin project update default --allow-retain off'
export const fleet = [
  'fleet create pool --size 1',
  ({ sql: read }) => until(() => read("select 1 from instances where state = 'idle'").length > 0, 'a ready box'),
]
