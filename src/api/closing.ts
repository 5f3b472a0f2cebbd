/** Ends the connections of a closing server. Node.js would wait forever for one that never completes a request. */
import type { Socket } from 'node:net'
import type { Api } from './app.ts'

const graceMs = 10_000
const checkEveryMs = 100

/** A request in progress gets the grace period. Browsers and proxies also open connections that they have no request for yet. */
export const addConnectionEnding = (app: Api): void => {
  const { server } = app
  const sockets = new Set<Socket>()
  server.on('connection', (socket: Socket) => {
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
  })
  const endUnused = (): void => {
    server.closeIdleConnections()
    for (const socket of sockets) if (socket.bytesRead === 0) socket.destroy()
  }
  app.addHook('preClose', (done) => {
    const checking = setInterval(endUnused, checkEveryMs)
    const deadline = setTimeout(() => server.closeAllConnections(), graceMs)
    server.once('close', () => {
      clearInterval(checking)
      clearTimeout(deadline)
    })
    done()
  })
}
