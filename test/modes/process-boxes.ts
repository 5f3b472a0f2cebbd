/** The guards of `process` boxes under simulated time. A box is the recorded facts of its attempt. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { currentLabels } from '../../src/model/direct/guard-files.ts'
import { decideDirect } from '../../src/model/direct/table.ts'
import { until } from '../support/until.ts'

const runs = ({ pid, startTicks }) => {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ')
    return fields[0] !== 'Z' && fields[19] === startTicks
  } catch {
    return false
  }
}

const end = (box, signal) => {
  if (runs(box)) process.kill(Number(box.pid), signal)
  return until(() => !runs(box), 'the box stops')
}

export const killProcessBoxes = (boxes) => Promise.all(boxes.map((box) => end(box, 'SIGKILL')))

export const skipProcessTime = async (boxes, ms, nowMs) => {
  for (const box of boxes.filter(({ folder }) => existsSync(`${folder}/labels`))) {
    const file = `${box.folder}/labels`
    const text = readFileSync(file, 'utf8').replace(/\S+(?=\n)/, (offset) => Number(offset) + ms / 1000)
    writeFileSync(`${file}.later`, text)
    renameSync(`${file}.later`, file)
    if (decideDirect(currentLabels({}, text), nowMs).action === 'delete') await end(box, 'SIGHUP')
  }
}
