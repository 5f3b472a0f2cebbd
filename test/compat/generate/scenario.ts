/** What the released version is made to do. Only the generator runs this, so changes here leave existing fixtures alone. */
import { until } from '../../support/until.ts'
import { jsonOf } from '../cli.ts'
import { setCloudClock } from '../clock.ts'
import { pruneIntervalMs, type Coordinator } from '../coordinator.ts'
import { repoURL } from '../swarm.ts'

const sshPublicKey = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`

const compose = (image: string): string =>
  JSON.stringify({
    services: { app: { image, deploy: { replicas: 2 }, configs: ['conf'], secrets: ['key'] } },
    configs: { conf: { file: 'conf.txt' } },
    secrets: { key: { file: 'key.txt' } },
  })

const application = (name: string, yaml = JSON.stringify({ services: { app: { image: 'app:1' } } })) => ({
  [`${name}.releases.yaml`]: JSON.stringify({ releases: [{ name, compose: [`${name}.yml`] }] }),
  [`${name}.yml`]: yaml,
})

const appSet = (...names: string[]) => ({
  'applications.yaml': JSON.stringify({
    applications: names.map((name) => ({
      name,
      source: { repoURL, revision: 'main', releaseFile: `${name}.releases.yaml` },
      syncPolicy: { automated: true, interval: '3m' },
    })),
  }),
})

/** Leaves `web` at its second revision, `pruned` deleted, and `leaving` scaled to zero on its way to deletion. */
const deploy = async ({ swarm, advance, reconcile }: Coordinator): Promise<void> => {
  const pass = async (times: number): Promise<void> => {
    for (let time = 0; time < times; time++) await advance(pruneIntervalMs).then(reconcile)
  }
  const files = { 'conf.txt': 'example', 'key.txt': 'dummy' }
  const applications = { ...application('web', compose('app:1')), ...application('pruned'), ...application('leaving') }
  swarm.commit({ ...files, ...applications, ...appSet('web', 'pruned', 'leaving') })
  await pass(1)
  swarm.commit({ 'web.yml': compose('app:2'), ...appSet('web', 'leaving') })
  await pass(3)
  swarm.commit(appSet('web'))
  await pass(2)
}

/** The id of the item with this name, or of the first item. */
const idOf = async ({ get }: Coordinator, list: string, name?: string) =>
  (await get<Record<string, { id: string; name: string }[]>>(`/v1/${list}`))[list.replace(/\?.*/, '')]?.find(
    (one) => name === undefined || one.name === name,
  )?.id

/** The tests refer to these leases by slug. */
export const populate = async (coordinator: Coordinator, data: string): Promise<void> => {
  const run = async <T>(line: string): Promise<T> => {
    await coordinator.idle()
    if (line.startsWith('admin simulate')) setCloudClock(data, await coordinator.store.now())
    return jsonOf<T>(coordinator.cli(`${line} --json`))
  }
  const wait = async (times: number, ms: number): Promise<void> => {
    for (let time = 0; time < times; time++) await coordinator.advance(ms)
  }
  const warmup = (slug: string, flags = '--ttl 12h --idle 6h') => run<{ id: string }>(`warmup --slug ${slug} ${flags}`)

  await run('backend remove local')
  await run('backend add sim --provider simulated --set group=machine --set locations=["sim-a"] --default')
  const frozen = await run<{ scope: string }>('backend add frozen --provider simulated --set locations=["sim-a"] --set path=frozen.db')
  await run('admin project create team')
  await run('admin token create reader --role user --project team')
  await run('admin token create revoked --role admin')
  await run(`admin token revoke ${await idOf(coordinator, 'tokens', 'revoked')}`)
  await coordinator.notify()

  await run('backend add cloud --provider hetzner --set batchMilliseconds=0 --set currency=EUR --set prices={"default":0.25}')
  const create = (body: object) =>
    coordinator.send({ method: 'POST', url: '/v1/leases', headers: { prefer: 'respond-async' }, body: JSON.stringify(body) })
  await create({ slug: 'cloud', backend: 'cloud', ttlSeconds: 43_200, idleTimeoutSeconds: 21_600, sshPublicKey })
  await wait(4, 5000)
  await until(async () => (await run<{ price?: object }>('status cloud')).price, 'the lease has a price')
  await coordinator.notify()

  // Each create reports an error, and its rollback is denied until the retries are exhausted.
  await run('backend add stuck --provider simulated --set group=machine --set locations=["sim-a"] --set path=stuck.db')
  const fault = (words: string) => run(`admin simulate fault ${words} --path ${data}/stuck.db`)
  await fault('add --op create --effect error-after')
  await fault('add --op delete --effect denied')
  for (const slug of ['closed', 'gave-up']) await create({ slug, backend: 'stuck' })
  await wait(40, 30_000)
  await run(`admin removals close ${await idOf(coordinator, 'removals', 'closed')} --reason example`)
  await fault('clear')
  await run('backend add slow --provider simulated --set group=machine --set locations=["sim-a"] --set path=slow.db --set deleteSeconds=60')
  await warmup('verifying', '--ttl 12h --idle 6h --backend slow')

  await warmup('active', '--ttl 12h --idle 6h --label team=web')
  await run('admin installation rotate-key --reason example')
  await warmup('expired', '--ttl 1m')
  for (const slug of ['released', 'retained', 'held', 'deleting']) await warmup(slug)
  await warmup('frozen', '--ttl 12h --idle 6h --backend frozen')
  await run('fleet create pool --size 1 --backend sim')
  await run('stop released --no-wait')
  await run('stop retained --retain')
  await run('hold add held --reason example')
  await run('stop held --no-wait')
  await run(`freeze --scope ${frozen.scope} --reason example`)
  await run('stop frozen --no-wait')
  await run('admin simulate copy i-00000001')
  // The create reports an error and its machine stays unlisted until the lease has failed, which leaves an orphan.
  await run('admin simulate fault add --op create --effect error-after --count 1')
  await run('admin simulate fault add --op list --effect lag --for 1h')
  await create({ slug: 'failed' })
  await wait(6, 30_000)
  await run('admin simulate fault clear')
  await run('sweep --backend sim')
  await deploy(coordinator)
  await run('sweep --backend sim')
  await run('sweep --backend sim --plan')
  await run('heartbeat active')
  await run('admin simulate fault add --op delete --effect error-before --count 1')
  await run('stop deleting --no-wait')
  await run('stop verifying --no-wait')
  await coordinator.idle()
}

/** API reads whose answers are saved. */
export const reads = [
  'leases',
  'instances',
  'fleets',
  'holds',
  'freezes',
  'tokens',
  'projects',
  'backends',
  'findings',
  'sweeps',
  'plans',
  'removals',
  'installation',
  'costs',
  'events?limit=20',
  'admin/audit?limit=5',
  'admin/audit/verify',
  'receipts/released',
  'receipts/pruned',
].map((path) => `/v1/${path}`)

/** Commands whose requests are recorded. They name only things that exist in the saved database or whose id the client chooses. */
export const commands = async (coordinator: Coordinator): Promise<string[]> => {
  const [hold, removal, sweep, plan] = await Promise.all(['holds', 'removals', 'sweeps', 'plans'].map((list) => idOf(coordinator, list)))
  const token = await idOf(coordinator, 'tokens', 'reader')
  return `
    status
    list --all --label team=web --limit 10
    status active
    status missing
    heartbeat active --idle 5h
    heartbeat ${await idOf(coordinator, 'leases?state=expired')}
    warmup --slug fresh --ttl 1h --idle 10m --label a=b --keep
    warmup --id lh_0123456789ab --slug fixed --backend sim
    warmup --slug pooled --fleet pool
    warmup --backend missing
    status fixed
    stop active --retain
    stop fresh --no-wait
    admin leases --all
    admin lease-audit
    admin release ${await idOf(coordinator, 'leases?state=active')} --delete
    admin instances --limit 5
    events --after 3 --limit 5
    findings
    findings --state all
    explain held
    receipt released
    admin removals
    admin removals show ${removal}
    sweep list
    sweep show ${sweep}
    plans ${plan}
    plans approve ${plan} --reason example
    sweep --backend sim --dry-run
    sweep --backend sim
    sweep --backend sim --plan
    plans
    hold add fixed --reason example --for 1h
    hold list --all
    hold remove ${hold}
    freeze --reason example
    freeze --list
    freeze --lift
    admin project create other
    admin project list
    admin project delete other
    backend add more --provider simulated --project team
    backend list --project team
    backend remove more --project team
    fleet create second --size 0 --backend sim --ttl 1h
    fleet scale second 1
    fleet list
    fleet delete second
    admin token create ci --role user --project team --expires 1h
    admin token list
    admin installation
    admin installation rotate-key --reason example
    admin audit list --limit 5
    admin audit verify
    swarm status
    swarm list
    swarm history web
    swarm volumes
    admin token revoke ${token}`
    .trim()
    .split(/\n\s*/)
    .map((line) => `${line} --json`)
}
