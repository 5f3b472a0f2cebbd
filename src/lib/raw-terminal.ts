/** Whether a command in a box has this process's terminal, which then no longer turns a line feed into a new line. */
export const terminalMode: { current: 'cooked' | 'raw' } = { current: 'cooked' }
