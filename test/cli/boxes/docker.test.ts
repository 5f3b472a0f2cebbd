/** The image is BusyBox alone, as in Alpine. The SSH suite covers dash and the GNU tools. */
import { execFileSync } from 'node:child_process'
import { afterAll, beforeAll } from 'vitest'
import { openOperator } from '../../support/operator.ts'
import { dockerEngine, withDocker } from '../../support/services/docker-suite.ts'
import { boxAt } from './box.ts'
import { supportsDailyUse } from './daily.ts'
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
})
