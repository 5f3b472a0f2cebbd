/** Writes one file of a box from memory. */
import { hex } from '../../lib/ids.ts'
import { shellScript } from '../../lib/shell-script.ts'
import { runScript, type Shell } from '../script.ts'

const writeScript = shellScript('./write-file.sh', import.meta.url)

/** `replace` is atomic, unless a new file would differ from the old one in more than its content. */
export const writeBoxFile = async (box: Shell, path: string, content: Uint8Array, how: 'replace' | 'in-place'): Promise<void> => {
  await runScript(box, writeScript, [path, String(content.length), how, `.leasehold-copy.${hex(6)}`], {
    input: [content],
  })
}
