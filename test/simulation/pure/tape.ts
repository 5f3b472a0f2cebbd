/**
 * Builds cheap worlds by reading choices from a tape of bytes. fast-check generates and shrinks the tape. All zeros give the simplest
 * world.
 */
import fc from 'fast-check'

export interface Tape {
  /** An index below `options`, or 0 after the end of the tape. */
  pick: (options: number) => number
  of: <T>(options: readonly T[]) => T
  /** True `percent` times in a hundred. */
  chance: (percent: number) => boolean
}

export const tapeOf = (bytes: Uint8Array): Tape => {
  let at = 0
  const pick = (options: number): number => (bytes[at++] ?? 0) % options
  return {
    pick,
    of: (options) => options[pick(options.length)]!,
    // High bytes mean true, so zeros mean false.
    chance: (percent) => (bytes[at++] ?? 0) >= 256 - percent * 2.56,
  }
}

/** Generated as 32-bit words, since fast-check takes as long for a byte as for a word. @param length in bytes, a multiple of 4 */
export const tapes = (length: number): fc.Arbitrary<Uint8Array> =>
  fc
    .uint32Array({ minLength: length / 4, maxLength: length / 4 })
    .map((words) => new Uint8Array(words.buffer, words.byteOffset, words.byteLength))

/** 100,000 worlds over all properties. */
export const worldsEach = 20_000
/** A failure prints these two variables, which replay its world. */
const replayed = { seed: process.env['LEASEHOLD_PURE_SEED'], path: process.env['LEASEHOLD_PURE_PATH'] }
/** The timeout in ms, generous for a busy machine. */
export const patience = 120_000

/** A property over worlds. It throws on a violation. */
export type Property<Decision> = (tape: Tape, decide: Decision) => void

/** @throws on a violation, with the command that replays the world */
export const holdsFor = <Decision>(
  length: number,
  property: Property<Decision>,
  decide: Decision,
  worlds: number,
  seed = replayed.seed === undefined ? undefined : Number(replayed.seed),
): void => {
  const details = fc.check(
    fc.property(tapes(length), (bytes) => property(tapeOf(bytes), decide)),
    {
      numRuns: worlds,
      ...(seed === undefined ? {} : { seed }),
      ...(replayed.path === undefined ? {} : { path: replayed.path }),
    },
  )
  if (!details.failed) return
  const error = details.errorInstance instanceof Error ? details.errorInstance.message : String(details.errorInstance)
  throw new Error(
    `Property failed after ${details.numRuns} worlds: ${error}\nAgain: LEASEHOLD_PURE_SEED=${details.seed} LEASEHOLD_PURE_PATH=${details.counterexamplePath} npx vitest run test/simulation/pure -t holds`,
  )
}
