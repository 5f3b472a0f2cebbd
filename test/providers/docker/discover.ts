/** The program of `discovery.test.ts`. It builds each machine from stdin, and prints what a user without root finds there. */
import { once } from 'node:events'
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { dirname } from 'node:path'
import { parseDockerConfig } from '../../../src/providers/docker/config.ts'
import { withFoundEngine } from '../../../src/providers/docker/find-engine.ts'

if (readdirSync('/run').length > 0) throw new Error('/run is not empty')
process.setuid(65_534)
const results = []
for (const { sockets = [], forbidden = [], files = {}, env = {}, onlyLocal } of JSON.parse(readFileSync(0, 'utf8'))) {
  for (const path of [...sockets, ...Object.keys(files)]) mkdirSync(dirname(path), { recursive: true })
  for (const [path, text] of Object.entries(files)) writeFileSync(path, text)
  const servers = [...sockets, ...forbidden].map((path) => createServer().listen(path))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  for (const path of forbidden) chmodSync(path, 0)
  const [environment, lines] = [{ HOME: '/run/home', ...env }, []]
  await withFoundEngine(parseDockerConfig({}, environment), environment, { onlyLocal, warn: (text) => lines.push(text) }).then(
    ({ host, tlsCa }) => lines.push([host, tlsCa].join(' ')),
    ({ message }) => lines.push(message),
  )
  results.push(lines.join('\n'))
  for (const server of servers) server.close()
  for (const name of readdirSync('/run')) rmSync(`/run/${name}`, { recursive: true })
}
console.log(JSON.stringify(results))
