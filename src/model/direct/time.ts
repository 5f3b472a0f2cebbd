/**
 * The database's clock never goes back (I4), so one command that ran while the wall clock was ahead leaves it ahead. It is impossible to
 * tell later which clock is right, so a direct box has expired only when both agree.
 */

/** In ms. */
export interface DirectTime {
  recorded: number
  wall: number
}

/** Less than this is drift. */
const toleranceMs = 60_000

const disagree = ({ recorded, wall }: DirectTime): boolean => recorded - wall > toleranceMs

/** The latest time that has certainly been reached, in ms. */
export const surelyReached = (time: DirectTime): number => (disagree(time) ? time.wall : time.recorded)

export const clockProblems = (time: DirectTime): string[] =>
  disagree(time)
    ? [
        `this machine's clock is earlier than ${new Date(time.recorded).toISOString()}, a time recorded by a previous command. ` +
          'Until the clock catches up, boxes may be cleaned up late: check the clock, and delete unneeded boxes with "leasehold stop"',
      ]
    : []
