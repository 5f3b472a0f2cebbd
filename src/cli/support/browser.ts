import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Io } from './io.ts'

/** @returns whether a program to open it was started */
export const openInBrowser = async (url: string, environment: Io['environment']): Promise<boolean> => {
  const hasDesktop = environment['DISPLAY'] ?? environment['WAYLAND_DISPLAY']
  const program = environment['BROWSER'] || (process.platform === 'darwin' ? 'open' : hasDesktop ? 'xdg-open' : null)
  if (program === null) return false
  const child = spawn(program, [url], { env: environment, stdio: 'ignore', detached: true })
  child.unref()
  return once(child, 'spawn').then(
    () => true,
    () => false,
  )
}
