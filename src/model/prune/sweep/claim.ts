/** Which of several objects one revision proves to be ours (prune R57): one revision at a time, and one kind at a time (R58, R59). */

/** Keeps the order. No candidates: nothing is claimed, and nothing is left. */
export const claim = <T extends { name: string }>(
  candidates: readonly T[],
  declared: ReadonlySet<string>,
): { claimed: T[]; rest: T[] } => ({
  claimed: candidates.filter((one) => declared.has(one.name)),
  rest: candidates.filter((one) => !declared.has(one.name)),
})
