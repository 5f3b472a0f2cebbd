import type { Told } from './world.ts'

export const isSound = (told: Told): boolean => told.violations.length === 0

/** Describes a world's violations, with the command that replays it. */
export const failureOf = ({ seed, violations }: Told): string =>
  [
    `world ${seed}:`,
    ...violations.slice(0, 10).map(({ invariant, what }) => `  ${invariant}: ${what}`),
    `Again: LEASEHOLD_WORLD_SEED=${seed} npx vitest run test/simulation/engine/worlds.test.ts`,
  ].join('\n')
