/** Where only a flag selected direct mode, a suggested command needs that flag too, or it would go to the coordinator. */

const suggestion =
  /"leasehold (run|ssh|cp|logs|kill|stop|status|list|heartbeat|extend|hold|explain|receipt|discard|doctor|cleanup|admin removals)\b([^"\n]*?)( -- [^"\n]*)?"/g

export const adviseDirect = (text: string): string =>
  text.replaceAll(suggestion, (whole, command: string, words: string, rest?: string) =>
    /--(direct|url)\b/.test(words)
      ? whole
      : `"leasehold ${command}${words} ${command === 'cleanup' ? '--url none' : '--direct'}${rest ?? ''}"`,
  )
