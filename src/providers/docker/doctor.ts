import { errorText } from '../../lib/redact.ts'
import { addressText } from '../../lib/docker/address.ts'
import { EngineUnreachable } from '../../lib/docker/errors.ts'
import type { DoctorCheck } from '../../model/wire/index.ts'
import type { Api, EngineInfo } from './api.ts'
import type { DockerConfig } from './config.ts'

const ok = (name: string, message: string): DoctorCheck => ({ name, level: 'ok', message, remedy: null })

export const remedyFor = (api: Api, error: unknown): string => {
  const reason = error instanceof EngineUnreachable ? error.reason : undefined
  if (reason === 'EACCES')
    return 'give the user that runs Leasehold access to the socket: add it to the docker group, then restart Leasehold'
  if (reason === 'ENOENT' || reason === 'ECONNREFUSED') return "start Docker on that host, or correct the backend's 'host' setting"
  if (api.client.address.kind === 'ssh')
    return 'check that "ssh HOST docker version" works without a prompt for the user that runs Leasehold'
  if (api.client.address.kind === 'tcp') return 'check the address, the certificates (tlsCa, tlsCert, tlsKey) and the network path'
  return "check that Docker is running on that host and that the backend's 'host' setting is correct"
}

const checkImage = async (api: Api, config: DockerConfig, signal: AbortSignal): Promise<DoctorCheck> => {
  const name = 'docker: image'
  const image = await api.image(config.image, signal)
  if (image !== null && image.Os === 'linux') return ok(name, `boxes use image ${config.image}`)
  if (image === null && config.pull !== 'never') return ok(name, `image ${config.image} will be pulled for the first box`)
  return image === null
    ? {
        name,
        level: 'error',
        message: `cannot create boxes: image ${config.image} is not on the Docker Engine, and the backend has pull=never`,
        remedy: `run "docker pull ${config.image}" on that host, or change the backend's image setting`,
      }
    : {
        name,
        level: 'error',
        message: `image ${config.image} is for ${image.Os}`,
        remedy: "set the backend's image setting to a Linux image",
      }
}

const engineText = ({ Name: name, ServerVersion: version, ID: id }: EngineInfo, api: string): string =>
  `Engine ${version} on ${name} (${id}), API ${api}`

/** Checks that the Engine can create boxes, and has their image. */
export const checkEngine = async (api: Api, config: DockerConfig, signal: AbortSignal): Promise<DoctorCheck[]> => {
  const name = 'docker: engine'
  try {
    const version = await api.client.version(signal)
    const info = await api.info(signal)
    if (info.OSType !== 'linux')
      return [
        { name, level: 'error', message: `the Docker Engine runs ${info.OSType} containers`, remedy: 'switch it to Linux containers' },
      ]
    return [ok(name, `${engineText(info, version)}, at ${addressText(api.client.address)}`), await checkImage(api, config, signal)]
  } catch (error) {
    return [{ name, level: 'error', message: errorText(error), remedy: remedyFor(api, error) }]
  }
}
