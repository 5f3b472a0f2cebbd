/** An HTTP proxy on loopback. It alone resolves names under `.test`, all to 127.0.0.1, and refuses every other host. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { onTestFinished, vi } from 'vitest'

/** Starts the proxy for one test, and sets the proxy variables of this process. Pass `env` to a child process. */
export const useForwardProxy = async ({ credentials = '' } = {}) => {
  /** The `host:port` of each CONNECT, refused ones included. */
  const tunnels: string[] = []
  const sockets = new Set<{ destroy(): void }>()
  const server = createServer((_, response) => response.writeHead(405).end()).on('connect', (request, client, head) => {
    tunnels.push(request.url)
    sockets.add(client.on('error', () => {}))
    if (credentials && request.headers['proxy-authorization'] !== `Basic ${btoa(credentials)}`) return client.end('HTTP/1.1 407 No\r\n\r\n')
    const port = /^[\w.-]+\.test:(\d+)$/.exec(request.url)?.[1]
    if (port === undefined) return client.end('HTTP/1.1 403 No\r\n\r\n')
    const upstream = connect({ port: Number(port), host: '127.0.0.1', noDelay: true }, () => {
      client.write('HTTP/1.1 200 OK\r\n\r\n')
      upstream.write(head)
      client.pipe(upstream).pipe(client)
    })
    sockets.add(upstream.on('error', () => client.destroy()))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://${credentials && `${credentials}@`}127.0.0.1:${server.address().port}`
  const env = { HTTPS_PROXY: url, HTTP_PROXY: url, NO_PROXY: '', https_proxy: '', http_proxy: '', no_proxy: '' }
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
  onTestFinished(() => {
    vi.unstubAllEnvs()
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  /** The URL of a loopback server under a name that only the proxy resolves. */
  const named = (address: string, name = 'cloud.test'): string => address.replace(/127\.0\.0\.1|localhost/, name)
  return { url, env, tunnels, named }
}
