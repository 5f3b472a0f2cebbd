/** Which of a fleet's boxes are to be replaced, in which order, and why. Such a box is never leased again. */
import type { MachineSpec } from '../provision/machine.ts'

export type ReplaceCause = 'fleet-replaced' | 'fleet-outdated'

type BackendSettings = Readonly<Record<string, unknown>>

/** The image and types that a box gets, as text to store and compare. The fleet's own choice overrides the backend's. */
export const madeFrom = (machine: MachineSpec, { image = null, types = null }: BackendSettings): string =>
  JSON.stringify({ image: machine.image ?? image, types: machine.type === undefined ? types : [machine.type] })

/**
 * A box from before such records (`madeFrom` is null) counts as current, so an upgrade replaces none.
 * @param wanted the `madeFrom` of a box that the fleet would create now
 */
export const replaceCauseOf = (box: { marked: ReplaceCause | null; madeFrom: string | null }, wanted: string): ReplaceCause | undefined =>
  box.marked ?? (box.madeFrom === null || box.madeFrom === wanted ? undefined : 'fleet-outdated')

interface Candidate {
  id: string
  state: string
  taken: boolean
  aside: boolean
  createdAt: number
  replace?: ReplaceCause | undefined
}

/** The idle boxes that wait for a replacement, the next to be deleted first: those that an operator named, then the oldest. */
export const replacementQueue = (members: readonly Candidate[]): { id: string; cause: ReplaceCause }[] =>
  members
    .filter((one) => one.state === 'idle' && !one.taken && !one.aside)
    .toSorted((a, b) => Number(b.replace === 'fleet-replaced') - Number(a.replace === 'fleet-replaced') || a.createdAt - b.createdAt)
    .flatMap(({ id, replace }) => (replace === undefined ? [] : [{ id, cause: replace }]))
