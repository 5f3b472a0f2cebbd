import { readFileSync } from 'node:fs'

/**
 * The text of a `.sh` file, for `sh -c`. Each line `. ./NAME.sh` is replaced by that file. Comment lines and indentation are left out,
 * because the text travels with each command. The build replaces each call by its result, so pass a literal and `import.meta.url`.
 */
export const shellScript = (path: string, from: string): string => {
  const file = new URL(path, from)
  return readFileSync(file, 'utf8')
    .replaceAll('\r\n', '\n')
    .replaceAll(/^ *(?:#.*\n|\n)?/gm, '')
    .replaceAll(/^\. (\.\.?\/\S+\.sh)\n/gm, (_line, included: string) => shellScript(included, file.href))
}
