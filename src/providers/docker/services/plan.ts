/** The names of a box's services and their volumes. Every part of the box has the plan as a label, so any remaining part knows the others. */
import type { Labels } from '../api.ts'
import { note } from '../words.ts'

export interface PlannedService {
  name: string
  port: number
  /** How many volumes it has. */
  volumes: number
}

export const planLabel = (plan: readonly PlannedService[]): string =>
  plan.map(({ name, port, volumes }) => `${name}:${port}:${volumes}`).join(',')

export const planIn = (labels: Labels | null): PlannedService[] =>
  Array.from((labels?.[note.services] ?? '').matchAll(/([a-z\d-]+):(\d+):(\d{1,2})/g), ([, name = '', port, volumes]) => ({
    name,
    port: Number(port),
    volumes: Number(volumes),
  }))

/** @param part the name of the box's first volume */
export const serviceContainerName = (part: string, name: string): string => `${part}.${name}`

export const dataSuffix = /\.data-[a-z\d-]+$/

export const dataVolumeNames = (part: string, plan: readonly PlannedService[]): string[] =>
  plan.flatMap(({ name, volumes }) => Array.from({ length: volumes }, (_, at) => `${part}.data-${name}-${at}`))

/** For a `VOLUME` of the box's own image. An anonymous volume would outlive a pruned container, with nothing to show its owner. */
export const imageVolumeName = (part: string, at: number): string => `${part}.data-${at}`

export const isServiceVolume = (name: string): boolean => /\.data-[a-z\d-]+-\d+$/.test(name)

/** The volumes of a box's services and image, by the labels of any of its parts. */
export const dataVolumesIn = (part: string, labels: Labels | null): string[] => {
  const length = Number(/^\d{1,3}$/.exec(labels?.[note.volumes] ?? '')?.[0] ?? 0)
  return [...dataVolumeNames(part, planIn(labels)), ...Array.from({ length }, (_, at) => imageVolumeName(part, at))]
}

/** The recorded container ids, by the service's name. */
export const recordedServices = (facts: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(Array.from((facts['services'] ?? '').matchAll(/([a-z\d-]+)=([\da-f]{64})/g), ([, name = '', id = '']) => [name, id]))

export const recordedDataVolumes = (facts: Readonly<Record<string, string>>): string[] => facts['dataVolumes']?.split(',') ?? []
