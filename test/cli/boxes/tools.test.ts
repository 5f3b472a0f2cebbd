/** The box suite on GNU's tools and on Rust coreutils. `docker.test.ts` runs it on BusyBox. */
import { execFileSync } from 'node:child_process'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { openOperator } from '../../support/operator.ts'
import { dockerEngine, withDocker } from '../../support/services/docker-suite.ts'
import { buildToolsImage, otherTools, toolsImage } from '../../support/tools-images.ts'
import { boxAt } from './box.ts'
import { supportsDailyUse } from './daily.ts'
import { endsCommands, worksInParallel } from './parallel.ts'
import { passesVariablesAndDownloads, syncs } from './transfer.ts'
import { behavesAsWithoutRun } from './transparency.ts'

for (const tools of otherTools)
  withDocker(`run in a Docker box with ${tools} tools`, () => {
    let operator, box
    beforeAll(async () => {
      const { host } = await dockerEngine()
      execFileSync('docker', ['--host', host, 'load', '--input', buildToolsImage(tools)])
      operator = openOperator()
      box = boxAt(operator.data, 'lh_0123456789ab', { LEASEHOLD_DATA: operator.data, LEASEHOLD_DOCKER_HOST: host })
      await box.cli(['backend', 'add', 'boxes', '--provider', 'docker', '--image', toolsImage(tools), '--set', 'pull=never', '--default'])
      await box.cli(['warmup', '--id', box.id])
    })
    afterAll(async () => {
      await box.cli(['stop', box.id])
      await operator.dispose()
    })

    it('has those tools, and delivers every line through a filter of bash', async () => {
      expect((await box.sh('cat --version')).out.includes('GNU')).toBe(tools === 'gnu')
      const { out } = await box.sh(`bash -c 'exec > >(while read -r line; do echo "$(date +%T) $line"; done) 2>&1; seq 50'`)
      expect(out.match(/\n/g)).toHaveLength(50)
    })

    behavesAsWithoutRun(() => box)
    passesVariablesAndDownloads(() => box)
    syncs(() => box)
    supportsDailyUse(() => box)
    worksInParallel(() => box)
    endsCommands(() => box)
  })
