/** What the running test last began, for the report of a timeout. */
export const currentStep = { name: 'the test', startedAt: 0 }

export const beginStep = (name: string): void => {
  currentStep.name = name
  currentStep.startedAt = performance.now()
}
