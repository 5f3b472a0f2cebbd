/** The Docker Engines that tests can start: this machine's, and the Engine 26 that `scripts/test-services.sh release` unpacks. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'

export const engines = { installed: 'dockerd', '26': join(import.meta.dirname, '../../../.tmp/docker-26/usr/sbin/dockerd') }
export type EngineName = keyof typeof engines

export const engineAvailable = (name: EngineName): boolean => name === 'installed' || existsSync(engines[name])

/** `LEASEHOLD_TEST_ENGINE=26` runs every Docker and Swarm test on that Engine. */
export const defaultEngine: EngineName = process.env['LEASEHOLD_TEST_ENGINE'] === '26' ? '26' : 'installed'
