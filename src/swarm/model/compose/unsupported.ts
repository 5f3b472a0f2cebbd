/**
 * Compose keys that Swarm cannot apply. Such a key is an error if dropping it changes the service's privileges, what it can reach or
 * its resource limits. Any other is a warning.
 */
import { pathText, type Json } from '../../../lib/yaml/document.ts'
import type { Shape } from './check.ts'

/** `matters` selects the values that cannot be dropped. */
const dropped = (fix: string, matters: (value: Json) => boolean): Shape => ({
  any: true,
  rule: (value, path) =>
    matters(value)
      ? { message: `${pathText(path)} is not supported by Swarm, and the service would behave differently without it`, fix, of: 'key' }
      : { message: `${pathText(path)} is ignored by Swarm`, fix, of: 'key', warning: true },
})

const isSet = (value: Json): boolean => value !== false && value !== null && !(Array.isArray(value) && value.length === 0)
const hasAlias = (links: Json): boolean =>
  Array.isArray(links) && links.some((one) => typeof one === 'string' && new Set(one.split(':')).size > 1)

export const ignored = (fix = 'Remove the key'): Shape => dropped(fix, () => false)
export const refused = (fix = 'Remove the key'): Shape => dropped(fix, isSet)

const unimplemented = (fix: string): Shape => ({
  any: true,
  rule: (_, path) => ({ message: `${pathText(path)} is not supported`, fix, of: 'key' }),
})
const link = dropped('Use a shared network, with aliases if needed', hasAlias)
const limit = refused('Use deploy.resources')

export const unsupportedServiceKeys: Readonly<Record<string, Shape>> = {
  build: ignored('Build and push the image before deploying'),
  cgroup_parent: ignored(),
  cgroupns_mode: ignored(),
  container_name: ignored('Address the service by its name or a network alias'),
  depends_on: ignored('Make the service wait for its dependencies, or deploy them in an earlier wave'),
  domainname: ignored('Include the domain in hostname'),
  expose: ignored('Remove the key: services on the same network can reach each other on all ports'),
  mac_address: ignored(),
  shm_size: ignored('Use a volume of type tmpfs at /dev/shm'),
  tmpfs: ignored('Use a volume of type tmpfs'),
  external_links: link,
  links: link,
  devices: refused(),
  ipc: refused(),
  network_mode: refused('Use networks; the host network is an external network named host'),
  pid: refused(),
  privileged: refused('Use cap_add'),
  security_opt: refused(),
  userns_mode: refused(),
  volume_driver: refused('Set driver in the top-level volumes section'),
  volumes_from: refused('Declare the volume in the top-level volumes section, and mount it in both services'),
  cpu_quota: limit,
  cpu_shares: limit,
  cpuset: limit,
  cpus: limit,
  mem_limit: limit,
  mem_reservation: limit,
  memswap_limit: limit,
  credential_spec: unimplemented('Remove the key'),
  extends: unimplemented('Use several Compose files, or a YAML alias'),
}
