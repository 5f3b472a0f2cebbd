/** A backend's timing, in seconds. The provider contract describes each value. */

export const timingKeys = [
  'visibilitySeconds',
  'createDeadlineSeconds',
  'callDeadlineSeconds',
  'bootDeadlineSeconds',
  'backstopSeconds',
  'marginSeconds',
] as const

export type BackendTiming = Record<(typeof timingKeys)[number], number>

/** For the values that a provider need not declare. */
export const fallbackTiming = { bootDeadlineSeconds: 600, backstopSeconds: 300, marginSeconds: 600 }

/** The longest of each value. */
export const longestTiming = (timings: readonly BackendTiming[]): BackendTiming =>
  Object.fromEntries(timingKeys.map((key) => [key, Math.max(...timings.map((timing) => timing[key]))])) as BackendTiming
