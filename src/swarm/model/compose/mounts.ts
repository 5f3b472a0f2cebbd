/** The short form of a service's `volumes`: `/data`, `data:/data:ro`, `/host:/data:rslave`. */
import type { MountDef } from './types.ts'

export type MountResult = { ok: true; mount: MountDef; ignored: string[] } | { ok: false; message: string; fix: string | null }

const refuse = (message: string, fix: string | null = null): MountResult => ({ ok: false, message, fix })
const propagations: ReadonlySet<string> = new Set(['private', 'rprivate', 'shared', 'rshared', 'slave', 'rslave'])
const ignorable: ReadonlySet<string> = new Set(['z', 'Z', 'cached', 'delegated', 'consistent', 'nocopy', ...propagations])

/** Refuses a one-letter source, which Docker reads as a Windows drive, and unknown options, which may be a misspelled `ro`. */
export const parseMount = (text: string): MountResult => {
  const parts = text.split(':')
  if (parts.includes('')) return refuse(`"${text}" has an empty part`, 'Use name:/path, or /path')
  if (parts.length > 3) return refuse(`"${text}" has too many colons`, 'Use the long syntax, with type, source and target')
  const [first = '', second, options] = parts
  if (second === undefined) return { ok: true, mount: { type: 'volume', target: first }, ignored: [] }
  if (/^[A-Za-z]$/.test(first)) {
    return refuse(`Docker interprets "${first}:" as a Windows drive`, 'Give the volume a longer name, or use the long syntax')
  }
  const mount: MountDef = { type: /^[./~]/.test(first) ? 'bind' : 'volume', source: first, target: second }
  const ignored: string[] = []
  for (const option of options === undefined ? [] : options.split(',')) {
    if (option === 'ro' || option === 'rw') mount.readOnly = option === 'ro'
    else if (option === 'nocopy' && mount.type === 'volume') mount.nocopy = true
    else if (propagations.has(option) && mount.type === 'bind') mount.propagation = option
    else if (ignorable.has(option)) ignored.push(option)
    else return refuse(`"${option}" is not a valid option for this mount, and docker stack deploy would drop it`, 'Remove the option')
  }
  return { ok: true, mount, ignored }
}
