/** Runs the generated completion scripts in the real shells. */
import { execFileSync, spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { sandbox } from './run-cli.ts'

const box = sandbox('none')
afterAll(() => box.remove())

/** Each prints the candidates for the line in $LINE. */
const drivers: Record<string, string> = {
  bash: 'source ./script; read -ra COMP_WORDS <<< "$LINE"; COMP_CWORD=${#COMP_WORDS[@]}; _leasehold; printf "%s\\n" "${COMPREPLY[@]}"',
  zsh: 'compdef() { :; }; _describe() { print -rl -- ${offers%%:*}; }; source ./script; words=(${=LINE} ""); CURRENT=$#words; _leasehold',
  fish: 'source ./script; complete -C "$LINE " | cut -f1; complete -C "$LINE -" | cut -f1',
}

for (const [shell, driver] of Object.entries(drivers))
  describe.skipIf(spawnSync(shell, ['--version']).error !== undefined)(`completion in ${shell}`, () => {
    it('offers visible commands, options and choices', async () => {
      writeFileSync(join(box.root, 'script'), (await box.run(['completion', shell])).out)
      const after = (line: string): string[] => {
        const env = { PATH: process.env['PATH'], HOME: box.root, LINE: `leasehold ${line}`.trim() }
        return execFileSync(shell, ['-c', driver], { cwd: box.root, env, encoding: 'utf8' }).split('\n').filter(Boolean)
      }
      expect(after('')).toEqual(expect.arrayContaining(['run', 'admin', '--url']))
      expect(after('')).not.toContain('orphans')
      expect(after('--data list admin removals')).toEqual(expect.arrayContaining(['list', 'acknowledge', '--stuck']))
      expect(after('sweep')).toContain('--override')
      expect(after('sweep')).not.toContain('--let-pass')
      expect(after('list -o').toSorted()).toEqual(['json', 'text'])
      expect(after('run --')).not.toContain('--ttl')
    })
  })
