import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { startCoordinator, type FakeCoordinator } from './coordinator.ts'
import { sandbox, type Sandbox } from './run-cli.ts'

let coordinator: FakeCoordinator
let box: Sandbox
beforeEach(async () => {
  coordinator = await startCoordinator()
  coordinator.override = () => ({ status: 201, body: { backend: { name: 'boxes', project: 'default', isDefault: false } } })
  box = sandbox(coordinator.url)
})
afterEach(async () => {
  box.remove()
  await coordinator.close()
})
const add = (...words: string[]) => box.run(['backend', 'add', 'boxes', ...words])

describe('backend add --provider docker', () => {
  it('sends its flags as settings of the provider, also --host, which elsewhere is where a coordinator listens', async () => {
    const tls = ['--tls-ca', '/ca.pem', '--tls-cert', '/cert.pem', '--tls-key', '/key.pem']
    const { status, out } = await add(
      '--provider',
      'docker',
      '--image',
      'ci:7',
      '--host',
      'tcp://build:2376',
      ...tls,
      '--set',
      'memoryMb=512',
    )
    expect({ status, out }).toEqual({ status: 0, out: expect.stringMatching(/boxes.*default/) })
    expect(coordinator.seen.map((one) => one.body)).toEqual([
      {
        name: 'boxes',
        provider: 'docker',
        config: { memoryMb: 512, host: 'tcp://build:2376', tlsCa: '/ca.pem', tlsCert: '/cert.pem', tlsKey: '/key.pem', image: 'ci:7' },
      },
    ])
  })

  it("reads --set as the file does, but leaves paths and the provider's own values to the coordinator", async () => {
    const set = ['ownerTag=No', 'memoryMb="512"', 'currency=usd', 'prices={"default":"0.10"}', 'pull=Never', 'cpus=null']
    const unchanged = ['tlsCa=Ca.pem', 'image=No', 'root=/Data', 'spot=maybe']
    await add('--provider', 'Docker', ...[...set, ...unchanged].flatMap((one) => ['--set', one]))
    const read = { ownerTag: 'No', memoryMb: '512', currency: 'USD', prices: { default: 0.1 }, pull: 'Never', cpus: null }
    const config = { ...read, ...Object.fromEntries(unchanged.map((one) => one.split('='))) }
    expect(coordinator.seen[0]?.body).toEqual({ name: 'boxes', provider: 'docker', config })
  })

  it('treats an all-digit image as a string', async () => {
    await add('--provider', 'docker', '--image', '7')
    expect(coordinator.seen[0]?.body).toMatchObject({ config: { image: '7' } })
  })

  it.each([
    [['--provider', 'process', '--image', 'ci:7'], '--image requires --provider docker'],
    [['--provider', 'process', '--host', 'unix:///s'], '--host requires --provider docker'],
    [['--provider', 'docker', '--image', ''], '--image must not be empty'],
    [['--provider', 'docker', '--image', 'ci:7', '--set', 'image=ci:8'], '--image and --set image'],
    [['--image', 'ci:7'], '--provider PROVIDER'],
  ])('%j is refused with exit 2, without a request', async (words, message) => {
    expect(await add(...words)).toEqual({ status: 2, out: '', err: expect.stringContaining(message) })
    expect(coordinator.seen).toEqual([])
  })

  it("exits 2 with the coordinator's message if a setting is wrong", async () => {
    const message = 'config: an Engine over tcp:// without TLS obeys everybody'
    coordinator.override = () => ({ status: 400, body: { error: 'bad_request', message } })
    expect(await add('--provider', 'docker', '--image', 'ci:7', '--host', 'tcp://build:2375')).toEqual({
      status: 2,
      out: '',
      err: `leasehold: ${message} (bad_request)\n`,
    })
  })
})
