/** Splits candidates by whether a revision claims them. It is called for one revision and one kind at a time. */

/** Keeps the order. */
export const claim = <T extends { name: string }>(
  candidates: readonly T[],
  declared: ReadonlySet<string>,
): { claimed: T[]; rest: T[] } => ({
  claimed: candidates.filter((one) => declared.has(one.name)),
  rest: candidates.filter((one) => !declared.has(one.name)),
})
