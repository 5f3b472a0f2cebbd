/** Serves the built dashboard from memory. Its files hold no data, so they need no token. */
import { readdir, readFile } from 'node:fs/promises'
import { extname, join } from 'node:path'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { FastifyReply, FastifyRequest } from 'fastify'
import { LeaseholdError } from '../model/errors.ts'
import type { Api } from './app.ts'

const folder = join(import.meta.dirname, '../../web/dist')

const types: Record<string, string> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.woff2': 'font/woff2',
}

/** Trusted types make the browser refuse any string that is assigned as HTML. */
const policy = [
  "default-src 'none'",
  ...['script', 'style', 'font', 'img', 'connect'].map((kind) => `${kind}-src 'self'`),
  ...['base-uri', 'form-action', 'frame-ancestors'].map((name) => `${name} 'none'`),
  "require-trusted-types-for 'script'",
].join('; ')

type Files = Map<string, { plain: Buffer; zipped: Buffer }>

const readFiles = async (): Promise<Files> => {
  const files: Files = new Map()
  for (const name of ['index.html', ...(await readdir(join(folder, 'assets'))).map((asset) => `assets/${asset}`)]) {
    const plain = await readFile(join(folder, name))
    files.set(name, { plain, zipped: await promisify(gzip)(plain) })
  }
  return files
}

export const dashboardRoutes = (app: Api): void => {
  let files: Promise<Files> | undefined
  const send = async (name: string, { headers }: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> => {
    files ??= readFiles().catch((error: unknown) => {
      files = undefined
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
      throw new LeaseholdError(
        'not_ready',
        'the dashboard is not built: run "npm run build:web" in the checkout, or start it with "npm start"',
      )
    })
    const file = (await files).get(name)
    if (!file) throw new LeaseholdError('not_found', 'the dashboard has no such file; reload the page')
    const zips = /\bgzip\b/.test(headers['accept-encoding'] ?? '')
    reply.type(types[extname(name)] ?? 'text/plain').headers({ 'content-security-policy': policy, vary: 'accept-encoding' })
    // The name of an asset contains a hash of its content.
    if (name !== 'index.html') reply.header('cache-control', 'public, max-age=31536000, immutable')
    return zips ? reply.header('content-encoding', 'gzip').send(file.zipped) : reply.send(file.plain)
  }
  const options = { config: { access: 'public' as const }, schema: { hide: true } }
  app.get('/', options, (request, reply) => send('index.html', request, reply))
  app.get('/assets/:name', options, (request, reply) => send(`assets/${(request.params as { name: string }).name}`, request, reply))
}
