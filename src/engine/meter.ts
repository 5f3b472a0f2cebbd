/** The metrics that the engine reports. Telemetry is passed in, never imported. */
export interface Meter {
  /** One call to a provider has ended. */
  called(provider: string, operation: string, outcome: string, seconds: number): void
  /** A deletion was verified, this many seconds after it was ordered. */
  reclaimed(provider: string, cause: string, seconds: number): void
}

export const noMeter: Meter = { called() {}, reclaimed() {} }

/** @param outcomeOf the metric label for a result */
export const measured = async <T>(
  record: (outcome: string, seconds: number) => void,
  outcomeOf: (answer: T) => string,
  work: () => Promise<T>,
): Promise<T> => {
  const began = performance.now()
  let outcome = 'error'
  try {
    const answer = await work()
    outcome = outcomeOf(answer)
    return answer
  } finally {
    record(outcome, (performance.now() - began) / 1000)
  }
}
