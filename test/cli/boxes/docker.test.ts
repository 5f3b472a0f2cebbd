/** The image is BusyBox alone, as in Alpine. The SSH suite covers dash and the GNU tools. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { executable } from '../../support/coordinator.ts'
import { startDockerProxy } from '../../support/docker-proxy.ts'
import { openOperator } from '../../support/operator.ts'
import { dockerEngine, withEachEngine } from '../../support/services/docker-suite.ts'
import { tier } from '../../support/tiers.ts'
import { patience } from '../../support/until.ts'
import { boxAt, inProcess } from './box.ts'
import { supportsDailyUse } from './daily.ts'
import { leavesNoWrapper } from './output.ts'
import { endsCommands, worksInParallel } from './parallel.ts'
import { passesVariablesAndDownloads, syncs } from './transfer.ts'
import { behavesAsWithoutRun } from './transparency.ts'

const image = 'leasehold-test-busybox:1'
const makeImage = `mkdir -p image/bin && cp /bin/busybox image/bin && image/bin/busybox --install image/bin
tar -C image -c . | docker import --change 'ENV PATH=/bin' - ${image}`

withEachEngine("run in a Docker box (needs Debian's busybox-static)", () => {
  let operator, box, shell
  beforeAll(async () => {
    const { host } = await dockerEngine()
    operator = openOperator()
    shell = (script) => execFileSync('sh', ['-ec', script], { cwd: operator.data, env: { ...process.env, DOCKER_HOST: host } })
    shell(makeImage)
    box = boxAt(operator.data, 'lh_0123456789ab', { LEASEHOLD_DATA: operator.data, LEASEHOLD_DOCKER_HOST: host })
    await box.cli(['backend', 'add', 'boxes', '--provider', 'docker', '--image', image, '--set', 'pull=never', '--default'])
    await box.cli(['warmup', '--id', box.id])
  })
  afterAll(async () => {
    await box.cli(['stop', box.id])
    shell(`docker rmi ${image}`)
    await operator.dispose()
  })

  behavesAsWithoutRun(() => box)
  passesVariablesAndDownloads(() => inProcess(box))
  syncs(() => inProcess(box))

  it('sends an untracked .env, because the Engine is on this computer', async () => {
    box.write({ '.env': 'A=planted' })
    expect(await box.inProcess.sh('cat .env', ['--sync'])).toMatchObject({ status: 0, out: 'A=planted' })
  })
  supportsDailyUse(() => box)
  worksInParallel(() => box)
  endsCommands(() => box)
  leavesNoWrapper(() => box)

  it('carries data through a tunnel after the server has closed its sending side', async () => {
    await box.sh('mkfifo /tmp/got; wc -c < /tmp/got & echo hello | nc -l -p 7000 > /tmp/got; wait', ['--detach'])
    const tunnel = box.start([executable, 'tunnel', box.id, ':7000'])
    onTestFinished(() => void tunnel.child.kill('SIGKILL'))
    await tunnel.printed('\n')
    const client = connect({ port: Number(/:(\d+)/.exec(tunnel.said.out)[1]), host: '127.0.0.1', allowHalfOpen: true })
    await once(client.resume(), 'end')
    client.end(Buffer.alloc(1000))
    expect(await box.cli(['logs', box.id, '--follow'])).toMatchObject({ status: 0, out: '1000\n' })
  })

  it(
    'carries many connections at once, and new ones after the open connections to the Engine went silent',
    { timeout: 300_000 * patience },
    async () => {
      const proxy = await startDockerProxy((await dockerEngine()).host)
      const id = 'lh_0123456789ac'
      onTestFinished(() => box.cli(['stop', id]).then(() => proxy.close()))
      await box.cli(['backend', 'add', 'relayed', '--provider', 'docker', '--image', image, '--set', `host=${proxy.host}`])
      await box.cli(['warmup', '--id', id, '--backend', 'relayed'])
      await box.cli(['run', '--id', id, '--detach', '--', 'sh', '-c', 'echo page > index.html; httpd -p 7000; sleep 600'])
      const tunnel = box.start([executable, 'tunnel', id, ':7000'])
      onTestFinished(() => void tunnel.child.kill('SIGKILL'))
      await tunnel.printed('\n')
      const open = () => connect(Number(/:(\d+)/.exec(tunnel.said.out)[1]), '127.0.0.1').on('error', () => {})
      const get = (client) => {
        client.write('GET / HTTP/1.0\r\n\r\n')
        return text(client)
      }
      await expect.poll(() => get(open())).toContain('page')
      const clients = Array.from({ length: tier === 'release' ? 200 : 20 }, open)
      for (const answer of await Promise.all(clients.map(get))) expect(answer).toContain('page')
      proxy.stall()
      expect(await get(open())).toContain('page')
    },
  )
})
