/** Setup for every test file: reports what a test was doing when it timed out. A recent step means load, and an old one a hang. */
import { spawnSync } from 'node:child_process'
import { loadavg } from 'node:os'
import { beforeEach } from 'vitest'
import { beginStep, currentStep } from './step.ts'

const secondsSince = (ms) => ((performance.now() - ms) / 1000).toFixed(1)

beforeEach(({ signal, task }) => {
  beginStep('the test')
  const loopAtStart = performance.eventLoopUtilization()
  signal.addEventListener('abort', () => {
    const children = spawnSync('ps', ['-o', 'pid,stat,wchan,etime,args', '--ppid', String(process.pid)], { encoding: 'utf8' })
    const lines = [
      `Timed out: ${task.name}`,
      `Step, begun ${secondsSince(currentStep.startedAt)} s ago: ${currentStep.name}`,
      `Event loop busy: ${Math.round(performance.eventLoopUtilization(loopAtStart).utilization * 100)}%. Load: ${loadavg()[0]}`,
      `Active resources: ${process.getActiveResourcesInfo().join(', ')}`,
      children.stdout,
    ]
    console.error(lines.join('\n'))
  })
})
