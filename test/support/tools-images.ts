/** Images with other basic tools than BusyBox, for the release tier. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export const otherTools = ['gnu', 'rust']
export const toolsImage = (tools: string): string => `leasehold.invalid/${tools}:1`

/** @returns the path of the image's archive, in the run's temporary folder */
export const buildToolsImage = (tools: string): string => {
  const cwd = mkdtempSync(join(tmpdir(), 'lh-image-'))
  execFileSync(join(import.meta.dirname, 'lab/tools-image.sh'), [tools, toolsImage(tools)], { cwd })
  return join(cwd, 'image.tar')
}
