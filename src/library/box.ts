/** The `Box` object. */
import type { Connection } from '../box/connection.ts'
import { BoxError } from '../box/errors.ts'
import { openTunnel } from '../box/tunnel/index.ts'
import { markReady } from '../cli/leasing/use-box.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { Box } from './api.ts'
import { checkKeys, checkNumber } from './checks.ts'
import { exec, spawn } from './commands.ts'
import { filesOf } from './files.ts'
import { deleteBox, type Holder } from './holder.ts'
import { startUse, unlessAborted } from './use.ts'

export const boxOf = async (
  holder: Holder,
  lease: LeaseView,
  onDispose: 'release' | 'detach',
  connect: (ended: AbortSignal) => Promise<Connection>,
): Promise<Box> => {
  const use = await startUse(holder, lease, connect)
  const tunnels = new Set<() => void>()
  let releasing: Promise<{ deleted: boolean }> | null = null
  let detaching: Promise<void> | null = null
  const close = async <T>(how: string, last: () => Promise<T>): Promise<T> => {
    try {
      for (const closeTunnel of tunnels) closeTunnel()
      await use.end(new BoxError('box_closed', `the box of lease ${lease.id} was ${how}`))
      return await last()
    } finally {
      await holder.close()
    }
  }
  const box: Box = {
    id: lease.id,
    exec: (command, options) => exec(use, command, options),
    spawn: (command, options) => spawn(use, command, options),
    ...filesOf(use, holder.cli),
    async tunnel(port, options = {}) {
      checkKeys(options, ['localPort', 'signal'])
      const wanted = {
        port: checkNumber('the port', port, 1, 65_535),
        localPort: checkNumber('localPort', options.localPort ?? 0, 0, 65_535),
      }
      const { reporter } = use.context
      const tunnel = await use.call(options.signal, 'tunnel_failed', (signal) => openTunnel(use.connection, [wanted], { reporter, signal }))
      const closeTunnel = (): void => {
        tunnels.delete(closeTunnel)
        tunnel.close()
      }
      tunnels.add(closeTunnel)
      const [{ localPort } = wanted] = tunnel.ports
      return { localPort, close: closeTunnel, [Symbol.asyncDispose]: () => Promise.resolve(closeTunnel()) }
    },
    async release(options = {}) {
      checkKeys(options, ['signal'])
      if (detaching) throw new BoxError('box_closed', `the box of lease ${lease.id} was detached; attach again to release it`)
      releasing ??= close('released', async () => ({ deleted: await deleteBox(holder, lease, options.signal) }))
      return releasing
    },
    async detach(options = {}) {
      checkKeys(options, ['signal'])
      if (releasing) return
      detaching ??= close('detached', async () => void (await markReady(holder.cli, holder.session, lease)))
      await unlessAborted(detaching, options.signal)
    },
    async [Symbol.asyncDispose]() {
      if (!releasing && !detaching) await box[onDispose]()
    },
  }
  return box
}
