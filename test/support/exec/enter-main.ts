/** An exec service on this machine. It logs the arguments of each command to the file `target.log`, as a real one may. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { runExecDoor } from '../../../src/providers/cloud/exec.ts'

await runExecDoor(async ({ target, token }) => {
  if (token !== 'valid-token') throw new Error('the access token has expired')
  return async ([program, ...words]) => {
    appendFileSync(target.log, `${[...process.argv, ...words].join(' ')}\n`)
    const child = spawn(program, words, { detached: true, env: { PATH: process.env.PATH } })
    const { stdin, stdout, stderr } = child
    const close = () => [stdout, stderr].forEach((output) => output.destroy())
    return { stdin, stdout, stderr, closed: once(child, 'close').then(([code]) => code), close }
  }
})
