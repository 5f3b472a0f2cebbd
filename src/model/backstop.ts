/** How every view announces a backstop that nothing postpones. A stopped machine does not reach its backstop. */
export const backstopText = (machine: string, at: string): string =>
  `the backstop is not being postponed: ${machine} and its disk will be destroyed at ${at}, if it keeps running`
