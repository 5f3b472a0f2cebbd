/** What `await using` does, which Node 22 lacks. */

/** Names a step that takes down what was just set up. */
export type AtEnd = (step: () => unknown) => void

/**
 * Runs `work`, then its steps, the last one first: all of them, whatever fails.
 * @throws the first error, of the work or of a step; later ones mostly follow from it
 */
export const withTeardown = async <T>(work: (atEnd: AtEnd) => Promise<T>): Promise<T> => {
  const steps: (() => unknown)[] = []
  const errors: unknown[] = []
  const note = (error: unknown): void => void errors.push(error)
  const working = work((step) => void steps.push(step))
  await working.catch(note)
  for (const step of steps.toReversed()) await Promise.resolve().then(step).catch(note)
  if (errors.length > 0) throw errors[0]
  return working
}
