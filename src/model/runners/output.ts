/** Condenses the output and the diagnostic log of a runner to the lines that explain a failure. */

/** Stack frames, and what the runner's start scripts print after any exit. */
const noise = /^(?:\[[^\]]*\] )?(?:at \S+[(.]|--- End of|#{5}|Exiting runner\.\.\.|Runner listener exit|Exiting with unknown error code)/
const endLines = 4

/** Keeps the first and the last lines, because a crash states its cause first and a refusal last. A long word may be a secret. */
export const condense = (text: string): string => {
  const all = text
    .replaceAll(/[\w+/=-]{100,}/g, '***')
    .split(/\s*\n\s*/)
    .map((line) => line.trim().slice(0, 400))
    .filter((line) => line !== '' && !noise.test(line))
  const lines = [...new Set(all)]
  return (lines.length > 2 * endLines ? [...lines.slice(0, endLines), '...', ...lines.slice(-endLines)] : lines).join(' | ')
}
