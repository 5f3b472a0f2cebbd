/** What the start of a detached command does with the previous one's output. A folder of this machine is the box, and has no claim. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { until } from '../support/until.ts'
import { sh } from './boxes/checkout.ts'
import { localBox } from './boxes/local.ts'
import { runnerAt, standInLease } from './boxes/runner.ts'

let root, lease, runner, beforeCommand
beforeEach(() => {
  const { folder, remove } = scratchFolder()
  root = folder
  sh(root, 'git init -q home; mkdir there')
  lease = standInLease()
  beforeCommand = async () => {}
  const box = localBox(join(root, 'there'))
  const commands = { ...box, open: (words) => beforeCommand().then(() => box.open(words)) }
  runner = runnerAt(join(root, 'home'), lease, commands, () => box)
  return remove
})
const saved = () => sh(root, 'cat home.data/replaced/*/output.txt 2> /dev/null || :')
const ends = () => until(() => existsSync(`/tmp/.leasehold-${lease.id}/status`), 'the job ends')

it.each([
  ['no client has read', false, {}, 'first\n'],
  ['a client has read', true, {}, ''],
  ['the caller replaces', false, { replace: true }, 'first\n'],
  ['the caller replaces after it was read', true, { replace: true }, ''],
])('the library saves only unread output: %s', async (_state, isRead, options, expected) => {
  const box = runner.library()
  await box.startDetached('echo first; exit 3')
  await ends()
  if (isRead) await box.logs()
  await box.startDetached('true', options)
  await ends()
  expect([saved(), box.lines.some((line) => line.includes('exited with status 3'))]).toEqual([expected, expected !== ''])
})

it.each([
  ['job', {}, 'first\n'],
  ['server', { server: true }, ''],
])('a replacement saves the output of a running job, and not that of a server: %s', async (_role, options, expected) => {
  const box = runner.library()
  await box.startDetached(`echo first; touch ${root}/up; exec sleep 600`, options)
  await until(() => existsSync(`${root}/up`), 'the command runs')
  await box.startDetached('true', { replace: true })
  await ends()
  expect(saved()).toBe(expected)
})

it('a replacement starts although the output cannot be saved', async () => {
  const box = runner.library()
  await box.startDetached('echo first')
  await ends()
  sh(root, 'mkdir -p home.data; touch home.data/replaced')
  await box.startDetached('echo second', { replace: true })
  await ends()
  expect([(await box.logs()).output, box.lines]).toEqual(['second\n', [expect.stringContaining('could not be saved')]])
})

it.each([
  ['a reboot has emptied /tmp', 'rm -rf /tmp/$job'],
  ['version 0.11 has stored them in /tmp', 'rm /tmp/$job; mv /var/tmp/$job /tmp'],
])("finds a job's output and status after %s", async (_event, script) => {
  const box = runner.library()
  await box.startDetached('echo result; exit 3')
  await ends()
  sh(root, `job=.leasehold-${lease.id}; ${script}`)
  expect(await box.logs()).toEqual({ state: 'ended', exitCode: 3, output: 'result\n' })
})

it('saves the output of a job that ends just before the next one starts', async () => {
  const box = runner.library()
  await box.startDetached(`until [ -e ${root}/go ] || [ ! -d ${root} ]; do sleep 0.05; done; echo first`)
  beforeCommand = () => {
    sh(root, 'touch go')
    return ends()
  }
  await box.startDetached('true')
  await ends()
  expect(saved()).toBe('first\n')
})
