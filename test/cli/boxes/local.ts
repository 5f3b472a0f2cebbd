/** A folder of this machine as the box of a transfer: the real scripts and tools, without a connection. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { unsavedRecord } from '../../../src/store/unsaved.ts'

/** A real box sees only its own processes. A search of all this machine's open files would take seconds beside other suites. */
const ownDescriptors = '$(for own in $(/bin/grep -lszxF "TEST_BOX=$TEST_BOX" /proc/[0-9]*/environ); do echo "${own%environ}fd/*"; done)'
const withOwnProcesses = (word) => word.replaceAll('/proc/[0-9]*/fd/*', () => ownDescriptors)

export const localBox = (folder, env = process.env, shell = '/bin/sh') => ({
  folder,
  isLocal: false,
  signal: new AbortController().signal,
  open: async ([, ...words]) => {
    const child = spawn(
      shell,
      words.map((word) => (word === '/bin/sh' ? shell : withOwnProcesses(word))),
      { env: { ...env, TEST_BOX: folder } },
    )
    const { stdin, stdout, stderr } = child
    return { stdin, stdout, stderr, closed: once(child, 'close').then(([code]) => code), close: () => child.kill('SIGKILL') }
  },
})

/** The same with BusyBox alone, installed below `root`. */
export const busyBox = (folder, root) => {
  const bin = join(root, 'busybox')
  mkdirSync(bin)
  execFileSync('/bin/busybox', ['--install', '-s', bin])
  return localBox(folder, { PATH: bin }, join(bin, 'sh'))
}

/** A checkout's side of a sync to such a box, with its files below `root`. */
export const pairingAt = (root, name = 'record') => ({
  record: join(root, name),
  unsaved: unsavedRecord(root),
  checkout: name,
  isClientAlive: async () => false,
  places: [join(root, 'job'), join(root, 'job'), ''],
  slug: 'box',
  createdMs: Date.now(),
  isUnused: false,
  info() {},
  warn() {},
})
