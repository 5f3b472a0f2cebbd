/** The labels, paths and states of a box's container, volume and network. */
import type { FoundResource } from '../contract.ts'

export const providerName = 'docker'
export const ownerKind = 'box'
/** An Engine has no regions, so there is one location. */
export const engineLocation = 'engine'

/** The tags, as labels. An Engine cannot change labels after creation. */
export const tag = {
  ref: 'leasehold.ref',
  installation: 'leasehold.installation',
  attempt: 'leasehold.attempt',
  mac: 'leasehold.mac',
} as const

/** Facts about a box that must not depend on its backend's configuration, which may change. */
export const note = {
  /** The readable name. */
  name: 'leasehold.name',
  /** The id of the box's first network, on every later part, including a network that replaces it. It identifies the box. */
  network: 'leasehold.network',
  /** Where the volume is mounted. */
  folder: 'leasehold.folder',
  /** The user that commands run as. Empty: the image names none, so root. */
  user: 'leasehold.user',
  /** Of a direct box only: where its current labels are. Those that the Engine shows are the ones it was created with. */
  guard: 'leasehold.guard',
  /** On a network: the address range of which it has a part. */
  range: 'leasehold.range',
  /** The planned services, on every part of their box. */
  services: 'leasehold.services',
  /** How many volumes the box has for the `VOLUME` folders of its own image, on every part of it. */
  volumes: 'leasehold.volumes',
  /** The folders of those volumes in their order, as JSON. Versions up to 0.6 did not record them. */
  volumeFolders: 'leasehold.volume-folders',
  /** The digests of the images of the box and its services, on every part of it. */
  images: 'leasehold.images',
  /** Of a direct box only: the backend settings that isolate it, which a repair must not change. */
  isolation: 'leasehold.isolation',
  /** On a service: its name, and the id of the box's container. */
  service: 'leasehold.service',
  box: 'leasehold.box',
  /** On a container that is never started, and exists only so that the box's volumes can be read. */
  reader: 'leasehold.reader',
} as const

/** An in-memory folder for data that a commit or export of the container must not contain. */
export const privateFolder = '/.leasehold'

/** Where a box has the volume with the files of its guard or backstop. */
export const guardFolder = '/.leasehold-guard'

/** Maps the Engine's container states, plus `remains` for a box without a container. */
export const states = {
  running: 'exists',
  paused: 'exists',
  restarting: 'exists',
  /** Never started or, on Podman, not since the last reboot. */
  created: 'going',
  // Only Podman has the next five.
  configured: 'going',
  initialized: 'going',
  stopping: 'exists',
  stopped: 'going',
  unknown: 'exists',
  exited: 'going',
  removing: 'going',
  dead: 'going',
  /** Network or volume are left, and no container. */
  remains: 'going',
} as const satisfies Record<string, FoundResource['existence']>
export type BoxState = keyof typeof states
export const isBoxState = (text: string): text is BoxState => Object.hasOwn(states, text)
export const isUnstarted = (state: string): boolean => ['created', 'configured', 'initialized'].includes(state)
