import { spawnSync } from 'node:child_process'
import { afterAll, beforeAll, describe } from 'vitest'
import { openOperator } from '../../support/operator.ts'
import { boxAt } from './box.ts'
import { supportsDailyUse } from './daily.ts'
import { endsCommands } from './parallel.ts'
import { passesVariablesAndDownloads } from './transfer.ts'
import { behavesAsWithoutRun } from './transparency.ts'

const possible = spawnSync('unshare', ['--user', '--map-root-user', '--pid', '--fork', '--mount-proc', 'true']).status === 0

describe.skipIf(!possible)('run in a process box', () => {
  let operator, box
  beforeAll(async () => {
    operator = openOperator()
    box = boxAt(operator.data, 'lh_0123456789ab', { LEASEHOLD_DATA: operator.data })
    await box.cli(['warmup', '--id', box.id])
  })
  afterAll(() => operator.dispose())

  behavesAsWithoutRun(() => box)
  passesVariablesAndDownloads(() => box)
  endsCommands(() => box)
  supportsDailyUse(
    () => box,
    (port) =>
      `${process.execPath} -e 'http.createServer((_, to) => to.end(fs.readFileSync("site/index.html"))).listen(${port}, "127.0.0.1")'`,
  )
})
