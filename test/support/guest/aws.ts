/** Boots a guest for each instance that is launched on moto, and serves it that instance's metadata. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { newAwsAccount } from '../aws/suite.ts'
import { startGuest } from './index.ts'

/** The part of IMDSv2 that a guest uses. */
export const metadataOf = ({ id, tags }, { method, url, headers }) => {
  if (method === 'PUT' && url === '/latest/api/token') return 'session'
  if (headers['x-aws-ec2-metadata-token'] !== 'session') return undefined
  if (url === '/latest/meta-data/instance-id') return id
  return url === '/latest/meta-data/tags/instance'
    ? Object.keys(tags).join('\n')
    : tags[url.replace('/latest/meta-data/tags/instance/', '')]
}

/** Only the first instance gets a guest. */
export const awsWithGuest = async (root) => {
  const proxy = await newAwsAccount()
  let instance, guest
  const metadata = createServer((request, response) => {
    const answer = metadataOf(instance, request)
    response.writeHead(answer === undefined ? 404 : 200).end(answer)
  })
  await once(metadata.listen(0, '127.0.0.1'), 'listening')
  const { port } = metadata.address()
  // EC2 reports no SSH port, so this stands in for ssh and connects to the guest's instead of 22.
  const bin = join(root, 'bin')
  const ssh = execFileSync('sh', ['-c', 'command -v ssh'], { encoding: 'utf8' }).trim()
  const leadSshTo = (to) => writeFileSync(join(bin, 'ssh'), `#!/bin/sh\nexec ${ssh} -F none -p ${to} "$@"\n`, { mode: 0o755 })
  mkdirSync(bin)
  leadSshTo('none')
  proxy.onLaunch = async (launched) => {
    if (instance) return
    instance = launched
    guest = await startGuest(launched.userData, { ports: [port] })
    leadSshTo(guest.port)
  }
  const settings = { metadataUrl: `http://127.0.0.1:${port}`, visibilitySeconds: 0, batchMilliseconds: 0 }
  return {
    proxy,
    env: { ...proxy.env, PATH: `${bin}:${process.env.PATH}` },
    addBackend: ['backend', 'add', 'aws', '--provider', 'aws', ...Object.entries(settings).flatMap((one) => ['--set', one.join('=')])],
    instance: () => instance,
    guest: () => guest,
    async stop() {
      await guest?.stop()
      metadata.close()
      await proxy.stop()
    },
  }
}
