/** `init --timer`. `test/system/timer.test.ts` runs the result under systemd. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { expect, it, onTestFinished, vi } from 'vitest'
import { launchdSchedule } from '../../src/cli/timer/units.ts'
import { temporaryFolder } from '../../src/cli/timer/write.ts'
import { openComputer, slow } from '../modes/world.ts'
import { startHetzner, token } from '../support/hetzner/server.ts'

it('copies no secret, names the backend that then lacks one', slow, async () => {
  const cloud = await startHetzner()
  onTestFinished(() => cloud.stop())
  for (const [name, value] of Object.entries(cloud.env)) vi.stubEnv(name, value)
  const { ok, json, root } = await openComputer('direct', { provider: 'simulated' })
  await ok(`backend add servers --provider hetzner --set endpoint=${cloud.settings.endpoint}`)
  writeFileSync(`${root}/a/my.yml`, '{}\n')
  const shell = { ...cloud.env, LEASEHOLD_AUTO_CLEANUP: 'off', KUBECONFIG: 'kube', HTTPS_PROXY: 'http://ann:hunter2@127.0.0.1:9' }
  const { files, problems } = await json('init --timer --config my.yml', 'a', shell)
  const unit = readFileSync(files[0], 'utf8')
  expect(unit).toContain(`"cleanup" "--overdue" "--direct" "--data" "${root}" "--config" "${root}/a/my.yml"\n`)
  for (const entry of ['LEASEHOLD_AUTO_CLEANUP=off', `KUBECONFIG=${root}/a/kube`, `LEASEHOLD_NODE=${process.execPath}`])
    expect(unit).toContain(`Environment="${entry}"`)
  expect(unit).not.toMatch(new RegExp(`${token}|hunter2`))
  expect(problems).toEqual([expect.stringMatching(/backend servers .*HCLOUD_TOKEN is empty or not set/)])
})

it("names no repository's file, which would replace the user's own settings", slow, async () => {
  const { json, root } = await openComputer('direct', { provider: 'simulated' })
  writeFileSync(`${root}/a/leasehold.yml`, 'logLevel: info\n')
  expect(readFileSync((await json('init --timer')).files[0], 'utf8')).not.toContain('--config')
})

it('fails doctor, and warns in every command, only while an expired machine remains because it has not run', slow, async () => {
  const { ok, cli, pass } = await openComputer('direct', { provider: 'simulated' })
  await ok('init --timer')
  await ok('warmup', 'a', { LEASEHOLD_AUTO_CLEANUP: 'off' })
  expect(await cli('doctor')).toMatchObject({ status: 0, out: expect.stringContaining('has never run') })
  await pass(40)
  expect(await cli('doctor')).toMatchObject({ status: 1 })
  expect((await ok('list')).err).toContain('may still be billed, because the cleanup timer has never run')
  await ok('cleanup --overdue')
  expect(await cli('doctor')).toMatchObject({ status: 0, out: expect.stringContaining('last ran at') })
})

it.each([
  ['/home/ann/.npm/_npx/1a2b/node_modules/leasehold/bin/leasehold', true],
  ['/home/ann/.nvm/versions/node/v24.1.0/bin/node', true],
  ['/opt/homebrew/Cellar/node/24.1.0/bin/node', true],
  ['/usr/local/lib/node_modules/leasehold/bin/leasehold', false],
])('takes %s for temporary: %s', (path, expected) => {
  expect(temporaryFolder.test(path)).toBe(expected)
})

it('writes a launchd agent that a plist parser reads back', () => {
  const job = { name: 'cleanup', folder: '/a & <b>', command: ['/bin/sh', '/a & <b>/"c"'], environment: { PATH: '/x&y' } }
  const [input] = Object.values(launchdSchedule(job).files)
  const parser = 'import json, plistlib, sys; print(json.dumps(plistlib.loads(sys.stdin.buffer.read())))'
  expect(JSON.parse(execFileSync('python3', ['-c', parser], { input, encoding: 'utf8' }))).toMatchObject({
    ProgramArguments: job.command,
    EnvironmentVariables: job.environment,
    StartInterval: 900,
    StandardErrorPath: '/a & <b>/cleanup.log',
  })
})
