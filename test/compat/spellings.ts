/** Fixtures up to 0.9 record spellings that 0.9 accepted but did not document. They have been removed. */

const replacements: [removed: RegExp, replacement: string][] = [
  [/^(instances|removals|claims|audit|config|installation|hosts|project|token|simulate)\b/, 'admin $1'],
  [/^removal\b/, 'admin removals'],
  [/^admin removals acknowledge-absence\b/, 'admin removals acknowledge'],
  [/^(lease )?touch\b/, 'heartbeat'],
  [/^lease create\b/, 'warmup'],
  [/^lease get\b/, 'status'],
  [/^lease release (\S+) --no-delete/, 'stop $1 --retain'],
  [/^lease release\b/, 'stop'],
  [/^lease\b ?/, ''],
  [/^orphans --all\b/, 'findings --state all'],
  [/^orphans\b/, 'findings'],
  [/^sweeps (sw_\w+)/, 'sweep show $1'],
  [/^sweeps\b/, 'sweep list'],
  [/^approve\b/, 'plans approve'],
  [/^plans drop\b/, 'plans cancel'],
  [/^unfreeze\b/, 'freeze --lift'],
  [/^prune\b/, 'swarm'],
  [/^swarm let-pass\b/, 'swarm override'],
  [/^(hold|backend) delete\b/, '$1 remove'],
]

/** The documented spelling of a recorded command line. */
export const respell = (line: string): string =>
  replacements.reduce((text, [removed, replacement]) => text.replace(removed, replacement), line)

/** By command, in the notation of `commands.json`. */
export const removedFlags: Record<string, string[]> = {
  run: ['--idle-timeout='],
  warmup: ['--idle-timeout='],
  heartbeat: ['--idle-timeout='],
  sweep: ['--approve=', '--let-pass='],
}
