/** A next step travels as `COMMAND  # PURPOSE`. An interactive zsh takes such a comment for arguments, so every view shows the two apart. */

/** For a terminal: the command runs to the end of the line. */
export const stepLine = (step: string): string => {
  const [command = '', purpose = null] = step.split('  # ')
  return purpose === null ? command : `${purpose[0]?.toUpperCase()}${purpose.slice(1)}:  ${command}`
}
