/**
 * Creates a service in the network and process namespaces of its running box. The box's guard then ends it too, and it cannot start while
 * the box is stopped.
 */
import type { Service } from '../../../model/provision/services.ts'
import type { Api, Image, Labels } from '../api.ts'
import type { DockerConfig } from '../config.ts'
import { limitsOf } from '../container.ts'
import { note } from '../words.ts'
import { dataVolumeNames, type PlannedService, serviceContainerName } from './plan.ts'
import { type ServiceNotes, serviceVariable } from './state.ts'

export interface WantedService extends PlannedService {
  service: Service
  image: Image
}

const dataFolders = (image: Image): string[] => Object.keys(image.Config?.Volumes ?? {}).toSorted()

export const wantedService = (name: string, service: Service, image: Image): WantedService => ({
  name,
  service,
  image,
  port: service.port,
  volumes: dataFolders(image).length,
})

interface Beside {
  container: string
  /** The name of its first volume. */
  part: string
  labels: Labels
  config: DockerConfig
}

const bodyOf = (wanted: WantedService, { container, part, labels, config }: Beside): unknown => {
  const { name, image, service } = wanted
  // Podman lists a service with the box's network, so with this label it would pass for the box.
  const { [note.network]: _network, ...shared } = labels
  const { env = {}, args, ready } = service
  const notes: ServiceNotes = { image: service.image, secrets: Object.keys(env), ready }
  const volumes = dataVolumeNames(part, [wanted])
  return {
    Image: image.Id,
    ...(args && { Cmd: args }),
    Env: Object.entries({ ...env, [serviceVariable]: JSON.stringify(notes) }).map((entry) => entry.join('=')),
    Healthcheck: { Test: ['NONE'] },
    Labels: { ...shared, [note.service]: name, [note.box]: container },
    HostConfig: {
      NetworkMode: `container:${container}`,
      PidMode: `container:${container}`,
      Mounts: [
        // This ties the service to its box: the Engine cannot delete the box's volume while the service exists.
        { Type: 'volume', Source: part, Target: '/.leasehold-work', ReadOnly: true, VolumeOptions: { NoCopy: true } },
        ...dataFolders(image).map((Target, at) => ({ Type: 'volume', Source: volumes[at], Target })),
      ],
      RestartPolicy: { Name: 'no' },
      ...limitsOf(config),
    },
  }
}

/** Its volumes must exist. @returns the container's id */
export const createServiceContainer = async (api: Api, wanted: WantedService, box: Beside, signal: AbortSignal): Promise<string> => {
  const { platform } = box.config
  const query = { name: serviceContainerName(box.part, wanted.name), ...(platform !== undefined && { platform }) }
  return (await api.post<{ Id: string }>('/containers/create', bodyOf(wanted, box), signal, query)).Id
}

/**
 * The volumes are created first and by name: Podman drops a mount's labels, and an anonymous volume would outlive a pruned container.
 * @param step gives each call its deadline, and throws once the create is aborted
 * @returns the container's id
 */
export const createService = async (api: Api, wanted: WantedService, box: Beside, step: () => AbortSignal): Promise<string> => {
  for (const Name of dataVolumeNames(box.part, [wanted])) {
    const volume = await api.post<{ Labels: Labels | null }>('/volumes/create', { Name, Labels: box.labels }, step())
    if (volume.Labels?.[note.network] !== box.labels[note.network]) throw new Error(`volume ${Name} already exists and has another owner`)
  }
  return createServiceContainer(api, wanted, box, step())
}
