/**
 * Each cloud guide's first run, from the packed tarball and in a new account. A real guest stands behind each machine that is entered.
 * On moto the guest's own timer ends a machine, and on the other clouds' fakes the test does.
 */
import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import manifest from '../../package.json' with { type: 'json' }
import { awsCli, withAws } from '../support/aws/suite.ts'
import { startAzure } from '../support/azure/server.ts'
import { startDaytona } from '../support/daytona/fake.ts'
import { startGateway } from '../support/daytona/gateway.ts'
import { startGcp, userDataOf } from '../support/gcp/server.ts'
import { awsWithGuest } from '../support/guest/aws.ts'
import { addBackend, cloudGuest } from '../support/guest/cloud.ts'
import { guestSuite } from '../support/guest/index.ts'
import { startHetzner } from '../support/hetzner/server.ts'
import { until } from '../support/until.ts'
import { computerAt, expectPass, newRoot, slow } from './world.ts'

const checkout = resolve(import.meta.dirname, '../..')
const guides = ['aws', 'azure', 'gcp', 'hetzner', 'daytona']
const firstRunOf = (provider) => /## First run(.*?)For a team/s.exec(readFileSync(join(checkout, `docs/guide/${provider}.md`), 'utf8'))[1]
let prefix

beforeAll(async () => {
  prefix = mkdtempSync(join(tmpdir(), 'lh-first-run-'))
  const sdks = guides.flatMap((provider) => /npm install --global (.*)/.exec(firstRunOf(provider))?.[1].split(' ') ?? [])
  const pinned = sdks.map((name) => (name in manifest.devDependencies ? `${name}@${manifest.devDependencies[name]}` : name))
  const script = 'npm pack --pack-destination "$0"; rm -rf dist; cd "$0"; npm install --prefix . --no-audit ./leasehold-*.tgz "$@"'
  await promisify(execFile)('sh', ['-ec', script, prefix, ...pinned], { cwd: checkout })
}, slow.timeout)
afterAll(() => rmSync(prefix, { recursive: true }))

/** Runs the guide's `doctor`, `run` and `backend test`. @returns the output of the last */
const followGuide = async ({ root, provider, cloud, env, addWords, beforeEach }) => {
  cloud.useNewAccount()
  const computer = computerAt(root, env)
  computer.write({ 'file.txt': '' })
  const ok = async (words) => {
    const { child, ended } = computer.start([join(prefix, 'node_modules/.bin/leasehold'), ...words])
    child.stdin.end()
    const { status, out, err } = await ended
    expect(status, `${words.join(' ')}\n${out}${err}`).toBe(0)
    return out
  }
  await ok([...addWords, '--set', 'marginSeconds=5'])
  const commands = [...firstRunOf(provider).matchAll(/leasehold ((?:doctor|run|backend test) [^`\n]+)/g)].map(([, line]) => line.split(' '))
  expect(new Set(commands.map(([name]) => name))).toEqual(new Set(['doctor', 'run', 'backend']))
  let out
  for (const words of commands) {
    const isTest = words.includes('--full')
    beforeEach(isTest)
    out = await ok(isTest ? [...words, '--yes'] : words)
  }
  expect([cloud.peakMachines(), computer.rehearsals()]).toEqual([2, []])
  return out
}

/** @param prepare gets a function that boots a guest once for each command, and returns the fake's settings and what ends due machines */
const onFake = async (context, provider, cloud, prepare) => {
  const root = newRoot(context)
  const machine = cloudGuest(root)
  let needsGuest = true
  const boot = async (userData, options, onBoot = () => {}) => {
    if (!needsGuest) return
    needsGuest = false
    await machine.stop()
    onBoot()
    await machine.boot(userData, options)
  }
  const { settings = cloud.settings, endDue = () => {}, beforeTest = () => {} } = await prepare(boot)
  const clock = setInterval(() => endDue(), 200)
  context.onTestFinished(async () => {
    clearInterval(clock)
    await machine.stop()
    await cloud.stop()
  })
  const env = { ...cloud.env, ...(provider !== 'daytona' && machine.env) }
  const addWords = addBackend(provider, { ...settings, visibilitySeconds: 0 })
  const beforeEach = (isTest) => {
    needsGuest = true
    if (isTest) beforeTest()
  }
  return followGuide({ root, provider, cloud, env, addWords, beforeEach })
}

const isPast = (time, seconds = 0) => Date.now() > Date.parse(time) + seconds * 1000

withAws('moto', () =>
  guestSuite('and a guest', () =>
    describe.concurrent("a guide's first run", slow, () => {
      it("passes on AWS, where the guest's own timer ends a machine, and sets no backstop beyond an hour", async (context) => {
        const root = newRoot(context)
        const aws = await awsWithGuest(root)
        context.onTestFinished(() => aws.stop())
        const { proxy } = aws
        // The machines are those of the run, the orphan, the timer and the crash.
        const timerBooted = Promise.withResolvers()
        proxy.onLaunch = async (launched) => {
          if (proxy.instances.size <= 3) await aws.bootGuest(launched)
          if (proxy.instances.size === 3) timerBooted.resolve(launched)
        }
        // EC2 terminates an instance that shuts down.
        const terminating = timerBooted.promise.then(async ({ id }) => {
          await until(() => !aws.guest().running(), 'the guest has powered off', 200_000)
          await awsCli(proxy, 'ec2', 'terminate-instances', '--instance-ids', id)
        })
        const beforeEach = () => proxy.calls.splice(0)
        const following = followGuide({ root, provider: 'aws', cloud: proxy, env: aws.env, addWords: aws.addBackend, beforeEach })
        const [out] = await Promise.all([following, terminating])
        expectPass(out)
        expect(out).toMatch(/It tested only t3\.micro in us-east-1, with a coordinator\.\n$/)
        const requests = proxy.calls.map(({ params }) => String(params)).join('\n')
        const lifetimes = [...requests.matchAll(/leasehold_backstop_\d+&[\w.]+Value=(\d+)-/g)].map(([, seconds]) => Number(seconds))
        expect([proxy.instances.size, Math.max(...lifetimes), await aws.left()]).toEqual([4, 3600, []])
      })

      it('passes on Azure', async (context) => {
        const azure = await startAzure({ tls: true })
        const vms = []
        azure.fake.lag = 0
        // The guide creates it with the Azure CLI.
        azure.fake.groups.add('leasehold-leases')
        const out = await onFake(context, 'azure', azure, (boot) => {
          azure.inject(async ({ line, path }, forward) => {
            if (!/^PUT .*\/virtualMachines\//.test(line)) return undefined
            const answer = forward()
            const vm = azure.fake.resources.get(path.toLowerCase())
            if (!vm) return answer
            vms.push(vm)
            await boot(azure.fake.launches.get(vm.name).userData, { ports: [azure.port] }, () => Object.assign(azure, { guestVm: vm }))
            return answer
          })
          const endDue = () => {
            for (const vm of vms) if (isPast(vm.properties.timeCreated, Number.parseInt(vm.tags.leasehold_backstop_0))) vm.power = 'stopped'
          }
          return { endDue }
        })
        expectPass(out)
        expect(azure.leftovers()).toEqual([])
      })

      it('passes on GCP, whose backstop cannot move', async (context) => {
        const gcp = await startGcp()
        const out = await onFake(context, 'gcp', gcp, (boot) => {
          gcp.onInsert = (instance) => boot(userDataOf(instance), { ports: [gcp.port] })
          const endDue = () => {
            for (const one of gcp.instances.values())
              if (one.status === 'RUNNING' && isPast(one.creationTimestamp, one.scheduling.maxRunDuration?.seconds ?? Infinity))
                one.status = 'TERMINATED'
          }
          return { endDue }
        })
        expectPass(out, ['moved'])
        expect([gcp.instances.size, gcp.disks.size]).toEqual([0, 0])
      })

      it("passes on Hetzner, which has no backstop, although the small type sells out after the test's first server", async (context) => {
        const cloud = await startHetzner()
        const out = await onFake(context, 'hetzner', cloud, (boot) => {
          cloud.onCreate = (body) => boot(body.user_data)
          const beforeTest = () => {
            cloud.onCreate = (body) => {
              cloud.fake.soldOut.push('cx23')
              return boot(body.user_data)
            }
          }
          return { beforeTest }
        })
        expectPass(out, ['armed', 'moved', 'timer'])
        expect(out).toContain('It tested only cx23 and cpx22')
        expect(cloud.fake.left()).toEqual([0, 0, 0])
      })

      it('passes on Daytona', async (context) => {
        const daytona = await startDaytona()
        const gateway = await startGateway(daytona)
        context.onTestFinished(() => gateway.stop())
        const out = await onFake(context, 'daytona', daytona, () => ({
          settings: { endpoint: daytona.endpoint, folder: gateway.folder },
          endDue: () => [...daytona.sandboxes.values()].filter(({ autoDestroyAt }) => isPast(autoDestroyAt)).forEach(daytona.drop),
        }))
        expectPass(out)
        expect(daytona.sandboxes.size).toBe(0)
      })
    }),
  ),
)
