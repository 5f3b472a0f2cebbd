/** Cut links, full disks and dead lock holders, with the real scripts and a folder of this machine as the box. */
import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough, Transform } from 'node:stream'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { readScript, startScript } from '../../src/box/detached/scripts.ts'
import { runScript } from '../../src/box/script.ts'
import { copyIn, copyOut } from '../../src/box/transfer/copy.ts'
import { download } from '../../src/box/transfer/download.ts'
import { readSyncTree } from '../../src/box/transfer/sync-options.ts'
import { syncTree } from '../../src/box/tree/sync.ts'
import { withArguments } from '../../src/model/repo/job-command.ts'
import { scratchFolder } from '../support/git.ts'
import { localBox, pairingAt } from './boxes/local.ts'

let root, remove, here, there
const sh = (script) => execFileSync('sh', ['-ec', script], { cwd: root, encoding: 'utf8' })
const sync = (box) => syncTree(box, () => readSyncTree({ folder: here, environment: process.env }, {}, null), pairingAt(root))
beforeEach(() => {
  ;({ folder: root, remove } = scratchFolder())
  ;[here, there] = [join(root, 'here'), join(root, 'there')]
  sh('git init -q here; mkdir there bin')
})
afterEach(() => remove())

/** Ends both streams of each script after this many bytes. */
const cutAfter = (limit) => {
  const box = { ...localBox(there), isLocal: true }
  const cutter = (left = limit) =>
    new Transform({
      transform(chunk, _encoding, done) {
        if (left > 0) this.push(chunk.subarray(0, left))
        if (left > 0 && left <= chunk.length) this.push(null)
        left -= chunk.length
        done()
      },
    })
  const open = async (words) => {
    const channel = await box.open(words)
    const stdin = cutter()
    stdin.pipe(channel.stdin.on('error', () => {}))
    const stdout = channel.stdout.pipe(cutter())
    return { ...channel, stdin, stdout, closed: once(stdout, 'end').then(() => channel.closed) }
  }
  return { ...box, open }
}

it.each([
  ['sync', 'here', 'there', sync],
  ['cp into a box', 'here', 'there', (box) => copyIn({ box }, join(here, 'file'), 'file')],
  ['cp out of a box', 'there', 'here', (box) => copyOut({ box }, 'file', here)],
  ['a download', 'there', 'here', (box) => download(box, ['file'], here)],
])('%s leaves the old file if its link is cut, and otherwise writes the new one', async (_, from, to, transfer) => {
  sh(`head -c 300000 /dev/urandom > ${from}/file; echo old > ${to}/file`)
  await expect(transfer(cutAfter(100_000))).rejects.toThrow(/./)
  expect([sh(`head -c 9 ${to}/file`), readdirSync(join(root, to)).filter((name) => name !== '.git')]).toEqual(['old\n', ['file']])
  await transfer(cutAfter(Infinity))
  sh('cmp here/file there/file')
})

it.each([
  ['sync', sync],
  ['cp', (box) => copyIn({ box }, join(here, 'file'), 'file')],
])('%s leaves the old file and gives the cause if the box cannot write the new one', async (_, transfer) => {
  sh(`head -c 300000 /dev/urandom > here/file; echo old > there/file
    printf '#!/bin/sh\\ntrap "" XFSZ; ulimit -f 100; exec /bin/sh "$@"' > bin/limited; chmod +x bin/limited`)
  await expect(transfer(localBox(there, process.env, join(root, 'bin/limited')))).rejects.toThrow(/too large|Wrote only/)
  expect([sh('cat there/file'), readdirSync(there)]).toEqual(['old\n', ['file']])
})

it('gives up on a script whose box stays silent', async () => {
  const reading = runScript({ ...localBox(there), silenceMs: 50 }, 'read -r line', [], { input: new PassThrough() })
  await expect(reading).rejects.toThrow('did not answer')
})

it.each([
  ['is dead', () => spawnSync('true').pid],
  ['makes no progress', () => process.pid],
])('takes the turn of a sync that %s', async (_, pid) => {
  sh(`mkdir there/.leasehold-sync.${pid()}; touch here/file; ln -s /bin/true bin/sleep`)
  await sync(localBox(there, { PATH: `${root}/bin:${process.env.PATH}` }))
  expect(readdirSync(there)).toEqual(['.leasehold-tree', 'file'])
})

it('waits for a sync that makes progress', async () => {
  const other = `${there}/.leasehold-sync.${process.pid}`
  const progress = `echo >> ${other}/part; [ $(wc -c < ${other}/part) -lt 250 ] || mv ${other} ${root}/finished`
  sh(`mkdir ${other}; touch here/file; echo '${progress}' > bin/sleep; chmod +x bin/sleep`)
  await sync(localBox(there, { PATH: `${root}/bin:${process.env.PATH}` }))
  expect(readFileSync(join(root, 'finished/part'))).toHaveLength(250)
})

// The first imitates Rust coreutils 0.12, which is newer than the release tier's.
it.each([
  ['truncates its stdout', 'true > /dev/fd/1; exec /bin/dd "$@"'],
  ['is missing', 'exit 127'],
])('stores the output of a detached command if dd %s', (_, dd) => {
  sh(`echo '${dd}' > bin/dd; chmod +x bin/dd`)
  const script = `PATH=$PWD/bin:$PATH job=$PWD/there/job
    sh -c "$1" start $job $job '' 'id seq' {} stay synced any seq 3; sh -c "$2" read $job $job '' 0 none 300; sh -c "$2" read $job $job '' 0 0 0`
  expect(String(execFileSync('sh', ['-ec', script, 'sh', startScript, readScript], { cwd: root, input: '' }))).toMatch(/\n1\n2\n3\n$/)
})

const canMount = spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'none', '/tmp']).status === 0

it.runIf(canMount)('keeps the later output and the status of a detached command whose disk was full', () => {
  const fill = 'cat /dev/zero > there/fill 2> /dev/null'
  const command = `${fill}; seq 100000; rm there/fill; echo; echo later; until grep -q later there/job/out.0 || [ ! -d there ]; do sleep 0.05; done; ${fill}; exit 3`
  const script = `mount -t tmpfs -o size=1m none there; job=$PWD/there/job
    sh -c "$1" start $job $job '' 'id sh' {} stay synced any sh -c "$3"; sh -c "$2" read $job $job '' 0 none 300; sh -c "$2" read $job $job '' 0 0 0 | tail -n 1
    sh -c "$1" start $job-2 $job-2 '' 'id sh' {} stay synced any true 2>&1 || echo $?`
  const output = execFileSync('unshare', ['-rm', 'sh', '-ec', script, 'sh', startScript, readScript, command], { cwd: root, input: '' })
  expect(output.toString()).toMatch(/^ended 3 \d+ 0 0 dropped id sh\nlater\n.*No space left.*\n73\n$/)
})

it.each([
  ['make # all of it\n# the end\n', 'make "$@"'],
  ["echo '#' a#b \"it's # text\"", 'echo \'#\' a#b "it\'s # text" "$@"'],
  ["cat <<END\nit's\nEND\nmake # it's last", 'cat <<END\nit\'s\nEND\nmake "$@"'],
  ['cat <<END\ntext\nEND\n', null],
  ['make;', null],
  ['for a in b; do make; done', null],
])('appends arguments to the job %j: %j', (script, expected) => {
  expect(withArguments(script)).toBe(expected)
})
