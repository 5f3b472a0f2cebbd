/** The setup program and the wait for it, under this machine's sh. */
import { spawn, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { channelOf } from '../../src/box/local-command.ts'
import { waitForSetup } from '../../src/box/setup.ts'
import { setupOf, setupVariable } from '../../src/model/provision/setup.ts'
import { scratchFolder } from '../support/git.ts'

const open = (script) => {
  const { folder: root, remove } = scratchFolder()
  onTestFinished(remove)
  const [folder, setup] = [join(root, 'setup'), setupOf(script.replaceAll('ROOT', root), 'ref')]
  const program = setup.program.replaceAll(setup.folder, folder)
  writeFileSync(join(root, 'id'), '#!/bin/sh\necho 0', { mode: 0o755 })
  const env = { PATH: `${root}:${process.env.PATH}` }
  const enter = vi.fn<(words) => unknown>(([command, ...words]) => spawn(command, words, { env }))
  const wait = ({ spawn: start = enter, signal = new AbortController().signal, say = () => {}, showLog = () => {} } = {}) => {
    const reporter = { info: say, notice: (line) => showLog(line.slice('setup: '.length)) }
    return waitForSetup({ folder, notes: root, open: async (words) => channelOf(start(words)), signal, reporter })
  }
  return { root, env, enter, wait, program, boot: () => spawnSync('/bin/sh', ['-c', program], { env }) }
}

it('runs a script once with its own interpreter, and asks the box only until it has succeeded', async () => {
  const { root, enter, wait, boot } = open('#!/usr/bin/env bash\r\n[[ $PWD = / ]] && echo "it\'s $DEBIAN_FRONTEND" >> ROOT/ran\r\n')
  boot()
  boot()
  expect([await wait(), await wait(), enter.mock.calls.length]).toEqual([false, false, 1])
  expect(readFileSync(join(root, 'ran'), 'utf8')).toBe("it's noninteractive\n")
})

it('waits for a running script, and starts one that the provider did not', async () => {
  const { root, env, wait, program } = open('until [ -e ROOT/go ]; do sleep 0.01; done')
  env[setupVariable] = program
  expect(await wait({ say: () => writeFileSync(join(root, 'go'), '') })).toBe(true)
})

it.each([
  [
    "seq 30; printf '\\033[31mE: no such package\\a\\n' >&2; (exit 7); echo unreached",
    'exited with status 7',
    /^12\n.*30\nE: no such package$/s,
  ],
  ['#!/no/such/shell\n', 'status 127', /no\/such\/shell/],
  ['echo started; kill -KILL $PPID', 'was killed', /started$/],
])('reports the failure of %j each time', async (script, message, log) => {
  const { wait, boot } = open(script)
  boot()
  for (const lines of [[], []]) {
    await expect(wait({ showLog: (line) => lines.push(line) })).rejects.toThrow(message)
    expect(lines.join('\n')).toMatch(log)
  }
})

it('takes neither a lost connection nor an interrupt for success', async () => {
  const { wait } = open('true')
  await expect(wait({ spawn: () => spawn('sh', ['-c', 'echo reset >&2']) })).rejects.toThrow('could not be checked (reset)')
  const caller = new AbortController()
  await expect(wait({ signal: caller.signal, say: () => caller.abort(new Error('interrupted')) })).rejects.toThrow('interrupted')
})
