/** A whole command in the calling process, which saves the start of Node. It imports nothing of the test runner, so that worker processes can use it. */
import { runCli } from '../../src/cli/main.ts'

/** @param folder the one that it is called from */
export const runHere = async (data: string, folder: string, words: readonly string[], variables = {}) => {
  const said = { out: '', err: '' }
  const status = await runCli(words, {
    out: (text) => void (said.out += text),
    err: (text) => void (said.err += text),
    environment: { LEASEHOLD_DATA: data, PATH: process.env['PATH'], ...variables },
    folder,
    home: data,
    colours: false,
    now: Date.now,
    door: () => import('../../src/providers/process/enter.ts'),
  })
  return { status, ...said }
}
