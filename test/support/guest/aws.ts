/** Boots a guest for each instance that is launched on moto, and serves it that instance's metadata. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { awsCli, newAwsAccount } from '../aws/suite.ts'
import { addBackend, cloudGuest } from './cloud.ts'

/** The part of IMDSv2 that a guest uses. */
export const metadataOf = ({ id, tags }, { method, url, headers }) => {
  if (method === 'PUT' && url === '/latest/api/token') return 'session'
  if (headers['x-aws-ec2-metadata-token'] !== 'session') return undefined
  if (url === '/latest/meta-data/instance-id') return id
  return url === '/latest/meta-data/tags/instance'
    ? Object.keys(tags).join('\n')
    : tags[url.replace('/latest/meta-data/tags/instance/', '')]
}

/** Only the first instance gets a guest, unless `bootGuest` moves it to another. */
export const awsWithGuest = async (root) => {
  const proxy = await newAwsAccount()
  const machine = cloudGuest(root)
  let instance
  let isHidden = false
  const metadata = createServer((request, response) => {
    const answer = isHidden ? undefined : metadataOf(instance, request)
    response.writeHead(answer === undefined ? 404 : 200).end(answer)
  })
  await once(metadata.listen(0, '127.0.0.1'), 'listening')
  const { port } = metadata.address()
  const bootGuest = async (launched) => {
    instance = launched
    await machine.stop()
    await machine.boot(launched.userData, { ports: [port] })
  }
  proxy.onLaunch = (launched) => (instance ? undefined : bootGuest(launched))
  const settings = { metadataUrl: `http://127.0.0.1:${port}`, visibilitySeconds: 0, batchMilliseconds: 0 }
  return {
    proxy,
    env: { ...proxy.env, ...machine.env },
    addBackend: addBackend('aws', settings),
    instance: () => instance,
    guest: machine.guest,
    bootGuest,
    left: async () => [
      ...[...proxy.instances.values()].filter(({ terminated }) => !terminated),
      ...(await awsCli(proxy, 'ec2', 'describe-key-pairs', '--query', 'KeyPairs')),
      ...(await awsCli(proxy, 'ec2', 'describe-volumes', '--query', 'Volumes')),
    ],
    hideMetadata() {
      isHidden = true
    },
    async stop() {
      await machine.stop()
      metadata.close()
      await proxy.stop()
    },
  }
}
