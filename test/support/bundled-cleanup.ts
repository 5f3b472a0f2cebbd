/** Setup for every test file: automatic cleanup starts the run's bundle. The sources would be compiled anew for each test's home folder. */
import { ChildProcess } from 'node:child_process'
import { resolve } from 'node:path'
import { afterAll } from 'vitest'

const launcherIn = (folder) => resolve(folder, 'bin/leasehold')
const sources = launcherIn(resolve(import.meta.dirname, '../..'))
const original = Reflect.get(ChildProcess.prototype, 'spawn')

ChildProcess.prototype.spawn = function (options) {
  const at = options.args.indexOf(sources)
  const isUnattended = options.args.includes('--due') || options.args.includes('--watch')
  if (at > 0 && isUnattended) options.args[at] = launcherIn(process.env.LEASEHOLD_TEST_PROGRAM)
  return original.call(this, options)
}

afterAll(() => {
  ChildProcess.prototype.spawn = original
})
