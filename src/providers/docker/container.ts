/** The create request for a box's container. */
import { posix } from 'node:path'
import { labelLines } from '../../model/direct/guard-files.ts'
import { labelTime } from '../../model/labels/index.ts'
import { isRootUser } from '../../model/provision/user.ts'
import type { CreateRequest } from '../contract.ts'
import type { Image, Labels } from './api.ts'
import type { DockerConfig } from './config.ts'
import { guardedScript } from './direct-scripts.ts'
import { guardVolumeOf, labelsOf, partName } from './identity.ts'
import { originLabels } from './origin.ts'
import type { ProxyVariables } from './proxies.ts'
import { clockScript, forgetInstallScript } from './scripts.ts'
import { imageVolumeName, type PlannedService } from './services/plan.ts'
import { guardFolder, privateFolder } from './words.ts'

const bytes = 2 ** 20

export interface ContainerPlan {
  request: CreateRequest
  config: DockerConfig
  image: Image
  /** The user that commands run as. Empty: root. */
  user: string
  /** The id of the box's network. */
  network: string
  proxies: ProxyVariables
  services?: readonly (PlannedService & { image: Image })[]
  /** For a container that replaces a removed one: the labels of the box's first volume. */
  replacement?: { labels: Labels }
}

/** A sync reads these. An image that was committed from a box has that box's values, which must not apply. */
const workdirVariables = ({ machine }: CreateRequest, { Config }: Image): string[] =>
  Object.entries({ LEASEHOLD_WORKDIR: machine.workdir, LEASEHOLD_IMAGE_WORKDIR: Config?.WorkingDir })
    .filter(([name, value]) => value || Config?.Env?.some((entry) => entry.startsWith(`${name}=`)))
    .map(([name, value = '']) => `${name}=${value}`)

/** The image may have no home for a user that the request names. */
const homeVariables = ({ machine: { user } }: CreateRequest, { root }: DockerConfig): string[] => {
  if (user === undefined || isRootUser(user)) return []
  const home = root === 'readonly' ? '/tmp/home' : `/home/${user.split(':')[0]}`
  return [`HOME=${home}`, `LEASEHOLD_USER=${user}`]
}

/** They apply to each container of a box. */
export const limitsOf = (config: DockerConfig): object => ({
  ...(config.shmMb === undefined ? {} : { ShmSize: Math.round(config.shmMb * bytes) }),
  ...(config.runtime === undefined ? {} : { Runtime: config.runtime }),
  ...(config.memoryMb === null ? {} : { Memory: config.memoryMb * bytes, MemorySwap: config.memoryMb * bytes }),
  ...(config.cpus === null ? {} : { NanoCpus: Math.round(config.cpus * 1e9) }),
})

/** A box that has yet to wait for services or a setup script starts as `provisioning`. */
export const readyLabelsOf = ({ request, services = [] }: Pick<ContainerPlan, 'request' | 'services'>): Labels | undefined =>
  services.length > 0 || request.setup ? undefined : request.direct?.readyLabels

const memoryMounts = ({ root }: DockerConfig): Record<string, string> => {
  const memory = { [privateFolder]: 'rw,nosuid,nodev,noexec,size=1m,mode=1777' }
  const loose = 'rw,nosuid,nodev,exec,mode=1777'
  return root === 'readonly' ? { ...memory, '/tmp': loose, '/run': loose, '/var/tmp': loose } : memory
}

/** The volumes for those `VOLUME` folders of the image where the box mounts nothing else. */
export const imageVolumes = ({
  request,
  config,
  image,
}: Pick<ContainerPlan, 'request' | 'config' | 'image'>): { Source: string; Target: string }[] => {
  const folders = new Set(Object.keys(image.Config?.Volumes ?? {}).map((folder) => posix.resolve('/', folder)))
  for (const mounted of [config.folder, guardFolder, ...Object.keys(memoryMounts(config))]) folders.delete(posix.resolve('/', mounted))
  return [...folders].toSorted().map((Target, at) => ({ Source: imageVolumeName(partName(request), at), Target }))
}

/** The labels of every part of a new box. @param network null for the network itself */
export const partLabels = (plan: Omit<ContainerPlan, 'network'>, network: string | null): Labels => {
  const { request, config, user, services = [] } = plan
  const volumeFolders = imageVolumes(plan).map(({ Target }) => Target)
  return {
    ...labelsOf(request, { network, folder: config.folder, user, services, volumeFolders }),
    ...originLabels(plan, request.direct ? 'direct' : 'brokered'),
  }
}

/** The body of the Engine's create call. */
export const containerBody = (plan: ContainerPlan): unknown => {
  const { request, config, image, network, proxies, services = [], replacement } = plan
  const lifetime = Math.max(1, Math.ceil(request.maximumLifetimeSeconds))
  const grace = String(Math.ceil(config.graceSeconds))
  const volumes = imageVolumes({ request, config, image })
  const labels = replacement?.labels ?? partLabels(plan, network)
  const prelude = replacement || config.root === 'readonly' ? forgetInstallScript : ''
  const { direct } = request
  const firstLabels = { ...request.labels, ...readyLabelsOf({ request, services }) }
  return {
    Image: image.Id,
    Hostname: request.name.replaceAll(/[^A-Za-z0-9-]/g, '-').slice(0, 63),
    // The backstop runs as root, whichever user commands run as.
    User: '0:0',
    Entrypoint: direct
      ? ['/bin/sh', '-c', prelude + guardedScript(direct.guard), 'leasehold', labelTime(direct.nowMs), grace, labelLines(firstLabels)]
      : ['/bin/sh', '-c', prelude + clockScript, 'leasehold', String(lifetime), grace],
    ...(direct ? { OpenStdin: true } : {}),
    Cmd: [],
    WorkingDir: config.folder,
    StopSignal: 'SIGTERM',
    Healthcheck: { Test: ['NONE'] },
    // Tags but no secrets, because inspecting the container shows these.
    Env: [
      ...Object.entries(proxies.visible).map(([name, value]) => `${name}=${value}`),
      `LEASEHOLD_REF=${request.ref}`,
      `LEASEHOLD_INSTALLATION=${request.installation}`,
      `LEASEHOLD_ATTEMPT=${request.attemptToken}`,
      ...(request.leaseId === null ? [] : [`LEASEHOLD_LEASE_ID=${request.leaseId}`]),
      ...workdirVariables(request, image),
      ...homeVariables(request, config),
    ],
    Labels: labels,
    // Engine 20.10 allows two networks of one name, so a create also gives the id.
    ...(!replacement && { NetworkingConfig: { EndpointsConfig: { [partName(request)]: { NetworkID: network } } } }),
    HostConfig: {
      // With an id here, Engine 26 would never start the container on the network that a repair makes.
      NetworkMode: partName(request),
      Mounts: [
        {
          Type: 'volume',
          Source: partName(request),
          Target: config.folder,
          VolumeOptions: { NoCopy: request.machine.workdir === undefined },
        },
        // The Engine makes this one with the container, and with these labels.
        { Type: 'volume', Source: guardVolumeOf(partName(request)), Target: guardFolder, VolumeOptions: { NoCopy: true, Labels: labels } },
        ...volumes.map((volume) => ({ Type: 'volume', ...volume })),
      ],
      Tmpfs: memoryMounts(config),
      ReadonlyRootfs: config.root === 'readonly',
      RestartPolicy: { Name: 'no' },
      AutoRemove: false,
      // Older Engines forward an internal network's look-ups through the host. Nothing answers at the box's own loopback address.
      ...(config.network === 'internal' ? { Dns: ['127.0.0.1'] } : {}),
      ...(services.length > 0 && { ExtraHosts: services.map(({ name }) => `${name}:127.0.0.1`) }),
      ...limitsOf(config),
    },
  }
}
