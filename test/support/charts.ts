/** Helm, a small chart, and a chart repository on a loopback port. */
import { hash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { Header } from 'tar'
import { onTestFinished } from 'vitest'
import { startGitServer } from './git-server.ts'
import { scratchFolder } from './git.ts'
import { serviceOr } from './services/skip.ts'

export const helmPath = `${join(import.meta.dirname, '../../.tmp/deploy/bin')}:${process.env['PATH']}`
export const helmAvailable = helmPath.split(':').some((folder) => existsSync(join(folder, 'helm')))
export const withHelm = serviceOr('Helm', helmAvailable, 'scripts/test-services.sh merge')

/** A service with a config and a volume. Its variable `VERSION` is the chart's. */
export const siteChart = (version: string, image = 'app:1'): Record<string, string> => ({
  'Chart.yaml': `name: site\nversion: ${version}\n`,
  'values.yaml': `app: {image: "${image}", replicas: 1}\n`,
  'files/page.txt': `page ${version}`,
  'templates/stack.yaml': `services:
  app:
    image: {{ .Values.app.image }}
    command: [sleep, "3600"]
    stop_signal: SIGKILL
    environment: {VERSION: {{ .Chart.Version | quote }}}
    configs: [page]
    volumes: ["data:/data"]
    deploy: {replicas: {{ .Values.app.replicas }}}
configs: {page: {file: files/page.txt}}
volumes: {data: {}}
`,
})

export const under = <T>(folder: string, files: Record<string, T>): Record<string, T> =>
  Object.fromEntries(Object.entries(files).map(([path, content]) => [`${folder}/${path}`, content]))

/** A gzipped tar file. An object instead of a text gives the fields of that entry's header. */
export const archiveOf = (files: Record<string, string | object>): Buffer => {
  const blocks = Object.entries(files).flatMap(([path, content]) => {
    const body = Buffer.from(typeof content === 'string' ? content : '')
    const block = Buffer.alloc(512)
    new Header({ path, type: 'File', mode: 0o644, size: body.length, ...(typeof content === 'object' && content) }).encode(block, 0)
    return [block, body, Buffer.alloc((512 - (body.length % 512)) % 512)]
  })
  return gzipSync(Buffer.concat([...blocks, Buffer.alloc(1024)]))
}

/** It ends with the test. `files` maps a path to its content, or to a function that answers. */
export const chartRepository = async () => {
  const scratch = scratchFolder()
  const files = new Map()
  const versions = new Map()
  const server = await startGitServer({
    folder: scratch.folder,
    instead({ url }, response) {
      const found = files.get(url)
      if (typeof found === 'function') found(response)
      else response.writeHead(found === undefined ? 404 : 200).end(found)
      return true
    },
  })
  onTestFinished(async () => {
    await server.close()
    scratch.remove()
  })
  return {
    url: `${server.url}/charts`,
    environment: { PATH: helmPath, SSL_CERT_FILE: server.environment['GIT_SSL_CAINFO'] },
    files,
    requests: server.requests,
    publish(version: string, chart = siteChart(version), entry: object = {}) {
      const archive = archiveOf(under('site', chart))
      files.set(`/charts/site-${version}.tgz`, archive)
      versions.set(version, { version, urls: [`site-${version}.tgz`], digest: `sha256:${hash('sha256', archive)}`, ...entry })
      files.set('/charts/index.yaml', JSON.stringify({ entries: { site: [...versions.values()] } }))
    },
  }
}
