import { PassThrough, Readable } from 'node:stream'
import { commands } from '../../../src/providers/docker/enter.ts'

/** Starts a command in a container. Its result has the relay's own problem at the end of `err`. */
export const startIn = (access, words, { input = '', stdin = Readable.from([input]), ...options } = {}) => {
  const said = { out: '', err: '' }
  const [stdout, stderr] = ['out', 'err'].map((name) => new PassThrough().on('data', (chunk) => (said[name] += chunk)))
  const command = commands(access, options).start({ words, variables: {}, folder: access.folder, stdio: { stdin, stdout, stderr } })
  const result = command.ended.then(({ status, problem }) => ({
    status,
    out: said.out,
    err: said.err + (problem ? `leasehold: ${problem}\n` : ''),
  }))
  return { command, said, result }
}
