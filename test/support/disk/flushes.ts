/** Observes or slows every flush of the programs that get the returned variables. Needs a C compiler. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { join } from 'node:path'

/** @param folder takes the compiled hook and its socket */
export const openFlushHook = async (folder: string) => {
  const [library, socket] = [join(folder, 'flush-hook.so'), join(folder, 'flush.sock')]
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, join(import.meta.dirname, 'flush-hook.c'), '-ldl'])
  const server = createServer((peer) => {
    peer.once('data', (path) => {
      hook.onFlush(String(path))
      peer.end()
    })
  })
  await once(server.listen(socket), 'listening')
  const hook = {
    /** Called with a link to the file or folder, while its flush waits. */
    onFlush: (_link: string): void => {},
    observed: { LD_PRELOAD: library, FLUSH_SOCKET: socket },
    slowed: (ms: number) => ({ LD_PRELOAD: library, FLUSH_DELAY_MS: String(ms) }),
    close: () => void server.close(),
  }
  return hook
}
