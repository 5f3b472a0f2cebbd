/** Appends arguments to a job's shell script. */

/** A here-document, quoted text, an escaped character, or a comment. */
const tokens = /<<-?[ \t]*['"\\]?(\w+)[^]*?\n\t*\1$|'[^']*'|"(?:\\[^]|[^"\\])*"|\\[^]|(?<=^|[\s;&|(])#.*/gm

/** After these, an argument would be a syntax error or a command of its own. */
const closed = /(?:[;&|]|(?:^|[;\n])\s*(?:done|fi|esac|\}|\)))$/

const mask = (token: string): string => (token.startsWith('#') ? ' ' : token.startsWith('<<') ? ';' : '_').repeat(token.length)

/** Hides all text that is not shell syntax, and keeps every position. */
export const maskText = (script: string): string => script.replaceAll(tokens, mask)

/** @returns the script with `"$@"` after its last command; null if that command cannot take arguments */
export const withArguments = (script: string): string | null => {
  const code = maskText(script).trimEnd()
  return code === '' || closed.test(code) ? null : `${script.slice(0, code.length)} "$@"`
}
