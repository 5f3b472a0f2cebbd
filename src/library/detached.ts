/** The lease's detached command, as with `run --detach`, `logs` and `kill`. */
import { outputReader, readExisting } from '../box/detached/follow.ts'
import { recordEnd, stopDetached } from '../box/detached/index.ts'
import { noteRead } from '../box/detached/record.ts'
import { replaceDetached } from '../box/detached/replace.ts'
import type { Box } from './api.ts'
import { checkFlags, checkKeys, checkVariables, checkWords } from './checks.ts'
import type { Use } from './use.ts'

export const detachedOf = (use: Use): Pick<Box, 'startDetached' | 'logs' | 'killDetached'> => ({
  async startDetached(command, options = {}) {
    checkKeys(options, ['env', 'replace', 'server', 'signal'])
    checkFlags(options, 'replace', 'server')
    const purpose = { role: options.server ? 'server' : 'job', downloads: [] } as const
    const start = { words: checkWords(command), variables: { ...use.variables, ...checkVariables(options.env) }, subfolder: use.subfolder }
    await use.call(options.signal, 'start_failed', async (signal) => {
      const ifRunning = options.replace ? 'replace' : 'fail'
      await replaceDetached(use.context, use.connection, { ...start, purpose, ifRunning, isLibrary: true, signal })
      await use.handle.keepUntilTtl()
    })
  },
  async logs(options = {}) {
    checkKeys(options, ['signal'])
    return await use.call(options.signal, 'transfer_failed', async (signal) => {
      const detached = await readExisting(outputReader(use.context, use.connection, { signal, patienceMs: 0 }))
      await recordEnd(use.context, use.connection, detached, signal)
      if (detached) noteRead(use.context, use.connection.lease, detached)
      return (
        detached && {
          state: detached.state,
          exitCode: detached.ended?.exitStatus ?? null,
          output: detached.output.toString(),
          ...(detached.filesReplaced && { filesReplaced: true as const }),
        }
      )
    })
  },
  async killDetached(options = {}) {
    checkKeys(options, ['signal'])
    const { killed } = await use.call(options.signal, 'kill_failed', (signal) => stopDetached(use.context, use.connection, signal))
    return killed
  },
})
