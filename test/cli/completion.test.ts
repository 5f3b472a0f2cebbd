/** Runs the generated completion scripts in the real shells. */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it, onTestFinished } from 'vitest'
import { leaseView, startCoordinator } from './coordinator.ts'
import { sandbox } from './run-cli.ts'

const box = sandbox('none')
afterAll(() => box.remove())

// Stands in for the program, and prints the kind of name that it was asked for.
mkdirSync(join(box.root, 'bin'))
writeFileSync(join(box.root, 'bin/leasehold'), '#!/bin/sh\necho "some-$4"\n', { mode: 0o755 })

it("lists names that are safe in a shell, but not from a coordinator that the working folder's file names", async () => {
  const coordinator = await startCoordinator()
  onTestFinished(coordinator.close)
  for (const slug of ['calm-otter', '$(date)']) coordinator.leases.set(slug, leaseView({ slug }))
  const names = async (kind, LEASEHOLD_URL) =>
    (await box.run(['completion', 'bash', '--names', kind], { environment: { ...box.environment, LEASEHOLD_URL } })).out
  expect(await names('leases', coordinator.url)).toBe('calm-otter\n')
  await box.run(['backend', 'add', 'sim', '--provider', 'simulated'])
  expect(await names('backends', 'none')).toContain('sim\n')
  writeFileSync(join(box.root, 'repository/leasehold.yml'), `url: ${coordinator.url}\n`)
  expect([await names('leases', undefined), coordinator.seen.length]).toEqual(['', 1])
})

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
        const env = { PATH: `${box.root}/bin:${process.env['PATH']}`, HOME: box.root, LINE: `leasehold ${line}`.trim() }
        return execFileSync(shell, ['-c', driver], { cwd: box.root, env, encoding: 'utf8' }).split('\n').filter(Boolean)
      }
      expect(after('')).toEqual(expect.arrayContaining(['run', 'admin', '--url']))
      expect(after('')).not.toContain('machine')
      expect(after('--data list admin removals')).toEqual(expect.arrayContaining(['list', 'acknowledge', '--stuck']))
      expect(after('sweep')).toContain('--override')
      expect(after('cleanup')).not.toContain('--due')
      expect(after('list -o').toSorted()).toEqual(['json', 'text'])
      for (const line of ['rm a', 'ssh', 'run --id']) expect(after(line)).toContain('some-leases')
      for (const line of ['warmup --backend', 'backend remove']) expect(after(line)).toContain('some-backends')
      expect(after('backend add')).not.toContain('some-backends')
      expect(after('run --')).not.toContain('--ttl')
    })
  })
