/** The image is BusyBox alone, as in Alpine. The SSH suite covers dash and the GNU tools. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { connect } from 'node:net'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { executable } from '../../support/coordinator.ts'
import { openOperator } from '../../support/operator.ts'
import { dockerEngine, withDocker } from '../../support/services/docker-suite.ts'
import { boxAt } from './box.ts'
import { supportsDailyUse } from './daily.ts'
import { endsCommands, worksInParallel } from './parallel.ts'
import { passesVariablesAndDownloads, syncs } from './transfer.ts'
import { behavesAsWithoutRun } from './transparency.ts'

const image = 'leasehold-test-busybox:1'
const makeImage = `mkdir -p image/bin && cp /bin/busybox image/bin && image/bin/busybox --install image/bin
tar -C image -c . | docker import --change 'ENV PATH=/bin' - ${image}`

withDocker("run in a Docker box (needs Debian's busybox-static)", () => {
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
  passesVariablesAndDownloads(() => box)
  syncs(() => box)
  supportsDailyUse(() => box)
  worksInParallel(() => box)
  endsCommands(() => box)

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
})
