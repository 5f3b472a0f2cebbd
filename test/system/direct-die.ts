/** Loaded before the command line with `--import`: sends its own process SIGKILL at the moment that DIE_AT names. It changes nothing that the command does. */
import childProcess from 'node:child_process'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const reach = (moment: string): void => {
  if (moment === process.env['DIE_AT']) process.kill(process.pid, 'SIGKILL')
}

const { renameSync } = fs
let claims = 0
fs.renameSync = (from, to) => {
  const what = /claims\/lh_\w+\.json$/.test(String(to)) ? `claim ${++claims}` : 'another file'
  reach(`before ${what}`)
  renameSync(from, to)
  reach(`after ${what}`)
}

childProcess.spawn = new Proxy(childProcess.spawn, {
  apply(spawn, self, given: unknown[]): unknown {
    const what = JSON.stringify(given[1] ?? []).includes('/init.sh') ? 'the box starts' : 'another program starts'
    reach(`before ${what}`)
    const child: unknown = Reflect.apply(spawn, self, given)
    reach(`after ${what}`)
    return child
  },
})
syncBuiltinESMExports()
