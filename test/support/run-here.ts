/** A whole command in the calling process, which saves the start of Node. It imports nothing of the test runner, so that worker processes can use it. */
import { PassThrough, Readable } from 'node:stream'
import { runCli } from '../../src/cli/main.ts'

/** Also collects the output of a command in a box of any provider. `io` has at least `environment`, `folder` and `home`. */
export const runWithStreams = async (words: readonly string[], io, input = '') => {
  const said = { out: '', err: '' }
  const [out, err] = ['out', 'err'].map((name) => (text) => {
    said[name] += text
  })
  const stdin = Readable.from(input === '' ? [] : [input])
  const stdio = { stdin, stdout: new PassThrough().on('data', out), stderr: new PassThrough().on('data', err) }
  const status = await runCli(words, { out, err, stdio, now: Date.now, ...io })
  return { status, ...said }
}

/** For the `process` provider, whose commands keep this process's streams. @param folder the one that it is called from */
export const runHere = (data: string, folder: string, words: readonly string[], variables = {}) =>
  runWithStreams(words, {
    environment: { LEASEHOLD_DATA: data, PATH: process.env['PATH'], ...variables },
    folder,
    home: data,
    colours: false,
    stdio: undefined,
    door: () => import('../../src/providers/process/enter.ts'),
  })
