/** A registry that requires a password (Debian's docker-registry), on the loopback interface of lab nodes. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { until } from '../until.ts'
import type { Swarm } from './swarm.ts'

export const registryHost = '127.0.0.1:5000'
/** Its base64 form needs the URL-safe alphabet. */
export const registryPassword = 'correct-horse~?>'
const htpasswd = 'ci:$2b$04$fhy6xe2qJlTKzP3hOLJMaOFnwDVAGBGmyhUIabrLsCx8xvMzjVsRG\n'

export interface Registry {
  /** Contains a `config.json` that is logged in. */
  dockerConfig: string
  /** Pushes a copy of a local image and leaves no node with that name. Returns the full name. */
  push: (image: string, name: string) => Promise<string>
  stop: () => Promise<void>
}

export const registryAvailable = (): boolean => spawnSync('docker-registry', ['--version']).status === 0

/** One process for each prefix, such as an `nsenter` command. They share one storage folder. */
const serve = async (host: string, prefixes: string[][]) => {
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-registry-'))
  const settings = {
    version: '0.1',
    storage: { filesystem: { rootdirectory: join(folder, 'data') } },
    http: { addr: host },
    auth: { htpasswd: { realm: 'test', path: join(folder, 'htpasswd') } },
  }
  writeFileSync(join(folder, 'htpasswd'), htpasswd)
  writeFileSync(join(folder, 'registry.yml'), JSON.stringify(settings))
  writeFileSync(join(folder, 'config.json'), JSON.stringify({ auths: { [host]: { auth: btoa(`ci:${registryPassword}`) } } }))
  const servers = prefixes.map((prefix) => {
    const [program, ...args] = [...prefix, 'docker-registry', 'serve', join(folder, 'registry.yml')]
    const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] })
    const server = { child, log: '', closed: once(child, 'close') }
    child.stderr.setEncoding('utf8').on('data', (part: string) => void (server.log += part))
    return server
  })
  await until(() => servers.every(({ log }) => log.includes('listening on')), 'the registry listens')
  const stop = async () => {
    for (const { child } of servers) child.kill('SIGKILL')
    await Promise.all(servers.map(({ closed }) => closed))
    rmSync(folder, { recursive: true, force: true })
  }
  return { host, dockerConfig: folder, stop }
}

/** On the loopback interface of an Engine. */
export const startLocalRegistry = (port: number, network: string) => serve(`127.0.0.1:${port}`, [['nsenter', `--net=${network}`]])

/** Each node has its own loopback interface, so each gets a process. */
export const startRegistry = async (swarm: Swarm, nodes: readonly number[]): Promise<Registry> => {
  const { dockerConfig, stop } = await serve(
    registryHost,
    nodes.map((node) => ['nsenter', `--net=/var/run/netns/${swarm.node(node).hostname}`]),
  )
  return {
    dockerConfig,
    stop,
    async push(image, name) {
      const target = `${registryHost}/${name}`
      await swarm.docker(['tag', image, target])
      await swarm.docker(['--config', dockerConfig, 'push', target])
      await swarm.docker(['rmi', target])
      return target
    },
  }
}
