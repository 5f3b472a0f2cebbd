/**
 * What `docker stack deploy` takes from a Compose file and drops, or reads otherwise than its writer may think: refused by name, so that nobody
 * believes that it is in force.
 */
import { isMap, type Json, type JsonMap } from '../document.ts'
import type { Problem } from './types.ts'

const ignored = 'ignored by Swarm'
const limits = 'not valid in Compose file format 3'

const ofService: Readonly<Record<string, readonly [why: string, fix: string]>> = {
  build: ['Swarm does not build images', 'Set image instead'],
  cgroup_parent: [ignored, 'Remove the key'],
  cgroupns_mode: [ignored, 'Remove the key'],
  container_name: ['Swarm assigns container names', 'Remove the key'],
  credential_spec: ['not supported yet', 'Remove the key'],
  depends_on: ['Swarm does not order service startup', 'Remove the key, and make the service wait for its dependencies'],
  devices: [ignored, 'Remove the key'],
  domainname: [ignored, 'Include the domain in hostname'],
  expose: [ignored, 'Remove the key: services on the same network can reach each other on all ports'],
  external_links: [ignored, 'Use a shared network'],
  ipc: [ignored, 'Remove the key'],
  links: [ignored, 'Use a shared network'],
  mac_address: [ignored, 'Remove the key'],
  network_mode: [ignored, 'Use networks'],
  pid: [ignored, 'Remove the key'],
  privileged: [ignored, 'Use cap_add'],
  restart: ['applies only to standalone containers', 'Use deploy.restart_policy'],
  security_opt: [ignored, 'Remove the key'],
  shm_size: [ignored, 'Use a volume of type tmpfs at /dev/shm'],
  tmpfs: [ignored, 'Use a volume of type tmpfs'],
  userns_mode: [ignored, 'Remove the key'],
  extends: ['not supported', 'Use several Compose files, or a YAML alias'],
  volume_driver: [limits, 'Set driver in the top-level volumes section'],
  volumes_from: [limits, 'Declare the volume in the top-level volumes section, and mount it in both services'],
  cpu_quota: [limits, 'Use deploy.resources'],
  cpu_shares: [limits, 'Use deploy.resources'],
  cpuset: [limits, 'Use deploy.resources'],
  cpus: [limits, 'Use deploy.resources'],
  mem_limit: [limits, 'Use deploy.resources'],
  mem_reservation: [limits, 'Use deploy.resources'],
  memswap_limit: [limits, 'Use deploy.resources'],
}

/** Of one file, before it is checked against the schema. */
export const refusedKeys = (file: JsonMap): Problem[] =>
  Object.entries(mapOf(file['services'])).flatMap(([name, service]) => {
    const path = ['services', name]
    const found: Problem[] = []
    const refuse = (at: Problem['path'], what: string, why: string, fix: string): void =>
      void found.push({ path: at, message: `${what}: ${why}`, fix, of: 'key' })
    for (const key of Object.keys(mapOf(service))) {
      const reason = Object.hasOwn(ofService, key) ? ofService[key] : undefined
      if (reason) refuse([...path, key], key, reason[0], reason[1])
    }
    for (const [network, given] of Object.entries(mapOf(mapOf(service)['networks']))) {
      for (const key of ['ipv4_address', 'ipv6_address']) {
        if (key in mapOf(given)) refuse([...path, 'networks', network, key], key, ignored, 'Remove the key: Swarm assigns addresses')
      }
    }
    for (const [index, mount] of listOf(mapOf(service)['volumes']).entries()) {
      const at = [...path, 'volumes', index]
      if ('consistency' in mapOf(mount)) refuse([...at, 'consistency'], 'consistency', ignored, 'Remove the key')
      const type = mapOf(mount)['type']
      if (type === 'npipe' || type === 'cluster') refuse([...at, 'type'], `type ${type}`, 'not supported', 'Use volume, bind or tmpfs')
    }
    return found
  })

const mapOf = (value: Json | undefined): JsonMap => (isMap(value) ? value : {})
const listOf = (value: Json | undefined): Json[] => (Array.isArray(value) ? value : [])
