/** Whether arrays and objects nest more than `levels` deep. Recurses no deeper than that, so any input is safe. */
export const nestsDeeperThan = (value: unknown, levels: number): boolean =>
  typeof value === 'object' && value !== null && (levels === 0 || Object.values(value).some((one) => nestsDeeperThan(one, levels - 1)))
