import { shellScript } from './shell-script.ts'

/** Shell text that exits with 126 or 127 unless `$1` is a program. */
export const lookUpCommand: string = shellScript('./shell-lookup.sh', import.meta.url)
