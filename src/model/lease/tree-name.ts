/** The reuse name of a work tree's box: `tree:PLACE:VARIANT`. The variant has a hash for each aspect, so two names show what differs. */
import { sha256 } from '../../lib/sha256.ts'
import type { MachineSpec } from '../provision/machine.ts'

/** What a caller passes instead of a name. */
export const thisTree = '.'

/** Stands for the branch in the name of a box that all branches share. */
const anyBranch = '00000000'

const aspects = ['branch', 'backend', 'image', 'user', 'workdir', 'machine', 'services', 'options'] as const
export type Variant = Record<(typeof aspects)[number], unknown>

export const isTreeName = (name: string): boolean => /^tree:[\da-f]{16}:[\da-f]{8}(\.[\da-f]{8})+$/.test(name)

/** @param place identifies the work tree, and contains a secret of this computer */
export const treePrefix = (place: string): string => `tree:${sha256(place).slice(0, 16)}:`

const withSortedKeys = (_key: string, value: unknown): unknown =>
  typeof value === 'object' && value !== null ? Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1))) : value

const hashOf = (place: string, value: unknown): string => sha256(JSON.stringify([place, value], withSortedKeys)).slice(0, 8)

/** Each hash includes the place, so it reveals no service's password, and an attacker cannot choose a branch name that collides. */
export const treeName = (place: string, variant: Variant): string =>
  treePrefix(place) + aspects.map((aspect) => hashOf(place, variant[aspect])).join('.')

export const namesBranch = (name: string, place: string, branch: string): boolean =>
  name.startsWith(treePrefix(place) + hashOf(place, branch))

export const areOfOneTree = (a: string, b: string): boolean => isTreeName(a) && isTreeName(b) && a.split(':')[1] === b.split(':')[1]

export const forAllBranches = (name: string): string => name.replace(/[\da-f]{8}(?=\.)/, anyBranch)

export const isSharedByBranches = (name: string): boolean => isTreeName(name) && name === forAllBranches(name)

/** The aspects in which two names of one work tree differ. */
export const differingAspects = (a: string, b: string): string[] => aspects.filter((_aspect, at) => a.split('.')[at] !== b.split('.')[at])

interface Options {
  labels: Readonly<Record<string, string>>
  machine?: MachineSpec
}

const changedKeys = (a: object, b: object): string[] => {
  const [before, after] = [new Map(Object.entries(a)), new Map(Object.entries(b))]
  return Object.keys({ ...a, ...b }).filter((key) => before.get(key) !== after.get(key))
}

/** Names the options behind an aspect that covers several. A lease does not show whether its slug was chosen, so the slug is the remainder. */
export const changedOptions = (aspect: 'options' | 'machine', before: Options, after: Options): string[] => {
  if (aspect === 'machine') {
    const keys = changedKeys(before.machine ?? {}, after.machine ?? {}).filter((key) => !aspects.some((own) => own === key))
    return keys.length > 0 ? keys : [aspect]
  }
  const labels = changedKeys(before.labels, after.labels).map((key) => (key === 'lease_token' ? 'withholdToken option' : `label ${key}`))
  return labels.length > 0 ? labels : ['slug']
}
