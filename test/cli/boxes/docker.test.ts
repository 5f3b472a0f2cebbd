import { afterAll, beforeAll } from 'vitest'
import { openBoxes } from '../../providers/docker/support.ts'
import { openOperator } from '../../support/operator.ts'
import { withDocker } from '../../support/services/docker-suite.ts'
import { boxAt } from './box.ts'
import { passesVariablesAndDownloads, syncs } from './transfer.ts'
import { behavesAsWithoutRun } from './transparency.ts'

withDocker('run in a Docker box', () => {
  let boxes, operator, box
  beforeAll(async () => {
    boxes = await openBoxes()
    operator = openOperator()
    await operator.json(
      'backend',
      'add',
      'boxes',
      '--provider',
      'docker',
      '--host',
      boxes.engine.host,
      '--image',
      boxes.engine.image,
      '--default',
    )
    box = boxAt(operator.data, 'lh_0123456789ab', { LEASEHOLD_DATA: operator.data })
    await box.cli(['warmup', '--id', box.id])
  })
  afterAll(async () => {
    await box.cli(['stop', box.id])
    await operator.dispose()
    await boxes.dispose()
  })

  behavesAsWithoutRun(() => box)
  passesVariablesAndDownloads(() => box)
  syncs(() => box)
})
