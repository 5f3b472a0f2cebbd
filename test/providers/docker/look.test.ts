/** Grouping an Engine's listed parts into boxes, without an Engine. */
import { describe, expect, it } from 'vitest'
import { parseDockerConfig } from '../../../src/providers/docker/config.ts'
import { apiOf } from '../../../src/providers/docker/api.ts'
import { assemble, listedOf } from '../../../src/providers/docker/look.ts'
import { scopeOf } from '../../../src/providers/docker/scope.ts'

const id = (digit: string): string => digit.repeat(64)
const ref = 'r00000000abc'
const token = 'f'.repeat(32)
const part = `leasehold-${ref}-1-${token}`
const labels = { 'leasehold.ref': ref, 'leasehold.attempt': token, 'leasehold.installation': 'abcd1234' }
const anchored = { ...labels, 'leasehold.network': id('a') }

const network = (digit = 'a', changes = {}) => ({ Id: id(digit), Name: part, Created: '2030-01-01T00:00:00Z', Labels: labels, ...changes })
const volume = (changes = {}) => ({ Name: part, Labels: anchored, ...changes })
const container = (digit = 'c', changes = {}) => ({
  Id: id(digit),
  Names: [`/leasehold-${ref}-1`],
  Created: 1_000,
  Labels: anchored,
  State: 'running',
  HostConfig: { NetworkMode: id('a') },
  Mounts: [{ Type: 'volume', Name: part, Destination: '/work' }],
  ...changes,
})
const look = (listed: Partial<Parameters<typeof assemble>[0]>, known?: string[]) =>
  assemble({ containers: [], networks: [], volumes: [], ...listed }, known)

it.each(['leasehold.ref', `leasehold.ref=${ref}`])('the volumes with the label %s include no cluster volume of a Swarm', async (label) => {
  const cluster = [null, { team: 'data' }].map((Labels) => ({ Name: 'shared', Labels, ClusterVolume: { ID: 'csi' } }))
  const api = apiOf({ call: async () => ({ body: { Volumes: [volume(), ...cluster] } }) })
  expect(await api.volumes(label, new AbortController().signal)).toEqual([volume()])
})

describe('the parts of a box', () => {
  it.each([
    ['all three', { containers: [container()], networks: [network()], volumes: [volume()] }],
    ['no container', { networks: [network()], volumes: [volume()] }],
    ['a volume alone', { volumes: [volume()] }],
    ['a network alone', { networks: [network()] }],
    ['a container alone', { containers: [container()] }],
  ])('form one box with one identity, whichever remain: %s', (_what, listed) => {
    const { boxes, strays } = look(listed)
    expect(strays).toEqual([])
    expect(boxes).toMatchObject([{ nativeId: `leasehold-${ref}-1`, ref, token, network: id('a'), volumeName: part }])
  })

  it.each([
    ['stopping', 'exists', null],
    ['stopped', 'going', null],
    ['hibernating', 'exists', expect.stringContaining('unknown state')],
  ])('are listed in the state %s', (State, existence, reportOnly) => {
    expect(listedOf(look({ containers: [container('c', { State })] }).boxes[0], 'docker:a')).toMatchObject({ existence, reportOnly })
  })

  it('include a recorded container that was disconnected on Podman, and a reader that never ran', () => {
    const disconnected = { containers: [container('c', { HostConfig: { NetworkMode: '' } })] }
    expect([look(disconnected, [id('c')]).strays.length, look(disconnected).strays.length]).toEqual([0, 1])
    const reader = { Labels: { ...anchored, 'leasehold.reader': part }, HostConfig: { NetworkMode: 'none' } }
    const strays = (State) => look({ volumes: [volume()], containers: [container('d', { ...reader, State })] }).strays.length
    expect([strays('created'), strays('running')]).toEqual([0, 1])
  })

  it('belong to the create that made the volume, including a second network from a lost race', () => {
    const { boxes, strays } = look({ networks: [network('b'), network('a')], volumes: [volume()] })
    expect(boxes.map((box) => [box.network, box.networks.length])).toEqual([[id('a'), 2]])
    expect(strays).toEqual([])
  })

  it.each([
    ['labels and nothing else', { Mounts: [], HostConfig: { NetworkMode: 'none' } }],
    ['the volume of another, with its labels', { HostConfig: { NetworkMode: 'none' } }],
    ['the network of another, with its labels', { Mounts: [] }],
    ['labels that say another token', { Labels: { ...anchored, 'leasehold.attempt': 'e'.repeat(32) } }],
    ['labels that say another ref', { Labels: { ...anchored, 'leasehold.ref': 'r00000000abd' } }],
    ['labels that name no network', { Labels: labels }],
  ])('exclude a part with %s', (_what, changes) => {
    const { boxes, strays } = look({ containers: [container('d', changes), container()], networks: [network()], volumes: [volume()] })
    expect(boxes.map((box) => box.container?.Id)).toEqual([id('c')])
    expect(strays.map((one) => one.nativeId)).toEqual([`container:${'d'.repeat(12)}`])
  })

  it('are the recorded ones if a later copy is identical, and otherwise the oldest', () => {
    const listed = { containers: [container('d', { Created: 2_000 }), container()], networks: [network()], volumes: [volume()] }
    expect(look(listed).boxes[0]?.container?.Id).toBe(id('c'))
    expect(look(listed, [id('d')]).boxes[0]?.container?.Id).toBe(id('d'))
    expect(look(listed).strays.map((one) => one.nativeId)).toEqual([`container:${'d'.repeat(12)}`])
  })

  it.each([
    ['network', { networks: [network('a', { Name: 'other' })] }],
    ['network', { networks: [network('a', { Labels: { ...labels, 'leasehold.ref': 'r00000000abd' } })] }],
    ['volume', { volumes: [volume({ Name: 'other' })] }],
    ['volume', { volumes: [volume({ Labels: labels })] }],
  ])('are rejected if the name of a %s contradicts its labels', (_kind, listed) => {
    const { boxes, strays } = look(listed)
    expect([boxes.length, strays.length]).toEqual([0, 1])
  })
})

describe('the account of a docker backend', () => {
  const info = { ID: 'AAAA', Name: 'n', OSType: 'linux', ServerVersion: '1', Driver: 'overlay2' }
  it("is the Engine's id, plus its folder if two Engines on one machine share an id", () => {
    expect(scopeOf({ ...info, DockerRootDir: '/var/lib/docker' })).toBe('docker:AAAA')
    expect(scopeOf({ ...info, DockerRootDir: '/data/one' })).not.toBe(scopeOf({ ...info, DockerRootDir: '/data/two' }))
  })
})

describe('the configuration of a docker backend', () => {
  it.each([
    [{ noSuchKey: 1 }, /noSuchKey/],
    [[], /mapping/],
    [{ host: 'tcp://h:2375' }, /without TLS/],
    [{ host: 'tcp://h:2376', tlsCa: '/ca' }, /set together/],
    [{ tlsCa: '/a', tlsCert: '/b', tlsKey: '/c' }, /TLS files/],
    [{ image: '' }, /image/],
    [{ folder: 'work' }, /folder/],
    [{ folder: '/' }, /folder/],
    [{ folder: '/proc/x' }, /folder/],
    [{ folder: '/a/../b' }, /folder/],
    [{ folder: '/a:b' }, /folder/],
    [{ network: 'host' }, /network/],
    [{ root: true }, /root/],
    [{ graceSeconds: 11 }, /graceSeconds/],
    [{ memoryMb: 1 }, /memoryMb/],
    [{ cpus: 'two' }, /cpus/],
  ])('%j is refused, naming the invalid setting', (config, why) => {
    expect(() => parseDockerConfig(config)).toThrow(why)
  })

  it('is completed with defaults', () => {
    expect(parseDockerConfig(null)).toMatchObject({
      host: 'unix:///var/run/docker.sock',
      folder: '/work',
      network: 'own',
      root: 'writable',
      graceSeconds: 5,
    })
  })
})
