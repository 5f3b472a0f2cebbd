/** A next step is a command with its purpose, or advice for which no command exists. */

export interface Step {
  command: string | null
  text: string
  /** The command deletes the box now, so a hold or a freeze would block it. */
  deletes?: true
  /** The command adds a hold, so it is no use under one. */
  holds?: true
  /** The command abandons the deletion, which is an alternative to lifting its blocks. */
  abandons?: true
  /** The command approves a deletion that nothing else starts. */
  discards?: true
}

export const step = (words: string, text: string): Step => ({ command: `leasehold ${words}`, text })
export const advice = (text: string): Step => ({ command: null, text })
export const stopStep = (leaseId: string, text: string): Step => ({ ...step(`stop ${leaseId}`, text), deletes: true })

export const holdStep = (target: string, text: string): Step => ({ ...step(`hold add ${target} --reason TEXT`, text), holds: true })

export const enableDeletion: Step = {
  command: 'LEASEHOLD_ORPHAN_CLEANUP_MODE=approve leasehold serve',
  text: 'restart the coordinator in approve mode, and then approve the deletion',
}

/** For a terminal: the command runs to the end of the line, because an interactive zsh takes a comment for arguments. */
export const stepLine = ({ command, text }: Step): string =>
  command === null ? text : `${text[0]?.toUpperCase()}${text.slice(1)}:  ${command}`

export const noAction = advice('No action is needed.')

/** The steps as one text, for an explanation's `change`. */
export const changeText = (steps: readonly Step[]): string =>
  (steps.length > 0 ? steps : [noAction])
    .map(({ command, text }) => (command === null ? text.replace(/\.$/, '') : `${text}: ${command}`))
    .join('; ')
