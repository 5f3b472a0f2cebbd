/** The process side of `runner.ts`. A step has ended when its output pipes are closed. */
import { spawn } from 'node:child_process'
import { appendFileSync } from 'node:fs'

let step
process.on('message', ({ signal, words, log, ...options }) => {
  if (signal) return void step.kill(signal)
  step = spawn(words[0], words.slice(1), { ...options, stdio: ['ignore', 'pipe', 'pipe'] })
  for (const stream of [step.stdout, step.stderr]) stream.on('data', (chunk) => appendFileSync(log, chunk))
  step.on('close', (status, killedBy) => process.send({ status: status ?? killedBy }))
})
