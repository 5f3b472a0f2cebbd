/** One check of the guard, in real shells and on real files. */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { guardScript } from '../../src/guard/script.ts'
import { signalSafeRead } from '../../src/lib/shell-read.ts'
import { currentLabels, guardState, labelLines } from '../../src/model/direct/guard-files.ts'
import { macOS } from '../../src/providers/aws/mac-user-data.ts'
import { guestScript, timedGuardScript } from '../../src/providers/cloud/guest-script.ts'
import * as docker from '../../src/providers/docker/direct-scripts.ts'
import { labelsText } from '../../src/providers/process/direct.ts'
import { guardedScript } from '../../src/providers/process/scripts.ts'
import { serviceOr } from '../support/services/skip.ts'
import { runIn, shells } from './shells.ts'

/** The variants of the guest script begin with the same variables, and each leaves some unused. */
const sharingVariables = '# shellcheck disable=SC2034'

serviceOr(
  'shellcheck',
  spawnSync('shellcheck', ['--version']).status === 0,
  'apt-get install shellcheck',
)('shellcheck', () => {
  it.each([
    ['the guard with its table', guardScript],
    ['the first process of a process box', guardedScript(guardScript)],
    ['the first process of a container', docker.guardedScript(guardScript)],
    ['the move of labels in a container', docker.relabelScript],
    ['the wait for the first report', docker.reportedScript],
    ['the backstop of a cloud machine', sharingVariables + guestScript({ grantTo: null, direct: null })],
    ['the backstop of a pooled machine', sharingVariables + guestScript({ grantTo: 'leasehold', direct: null })],
    ['the backstop of a Mac', sharingVariables + guestScript({ grantTo: null, direct: null }, macOS)],
    ['the guard of a cloud machine', sharingVariables + guestScript({ grantTo: null, direct: { guard: guardScript, provider: 'aws' } })],
    ['the guard that a timer runs', sharingVariables + timedGuardScript(guardScript, 'gcp')],
  ])('passes %s as POSIX sh', (_what, input) => {
    const { status, stdout } = spawnSync('shellcheck', ['--shell=sh', '-'], { input, encoding: 'utf8' })
    expect({ status, stdout }).toEqual({ status: 0, stdout: '' })
  })
})

const expired = { leasehold: 'true', provider: 'process', state: 'ready', expires_at: '1000', keep: 'false' }
const file = (changes: Record<string, string> = {}): string => labelsText({ ...expired, ...changes }, 2_000_000)

describe.skipIf(process.platform !== 'linux').each(shells)('the guard in %s', (shell) => {
  let folder: string
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'leasehold guard-'))
  })
  afterEach(() => rmSync(folder, { recursive: true, force: true }))

  const look = (text: string | null, before = '') => {
    if (text !== null) writeFileSync(join(folder, 'labels'), text)
    const { status, stdout, stderr } = runIn(shell, `${guardScript}\n${before}\nlh_guard "$1" process`, [folder])
    expect(stderr).toBe('')
    const said = readFileSync(join(folder, 'status'), 'utf8')
    expect(stdout).toBe(`leasehold guard: ${said}`)
    expect(existsSync(join(folder, 'ending'))).toBe(status !== 0)
    return [status === 0 ? 'stays' : 'ends', said.trim()]
  }

  it('stops an expired box and says why', () => {
    expect(look(file())).toEqual(['ends', 'ended it has expired'])
  })

  it.each([
    [{ keep: 'TRUE' }, 'armed'],
    [{ state: 'running' }, 'armed'],
    [{ expires_at: '3000' }, 'armed'],
    [{ expires_at: '089' }, 'unarmed expires_at is missing or is not a Unix timestamp in seconds'],
    [{ leasehold: 'false' }, 'unarmed its labels lack leasehold=true'],
    [{ provider: 'docker' }, 'unarmed its labels name another provider'],
  ])('leaves the same box with %o, and says "%s"', (changes, said) => {
    expect(look(file(changes))).toEqual(['stays', said])
  })

  it('obeys no file that is cut short or has something after its end, and neither does a read', () => {
    const whole = file()
    const cuts = [0, 10, whole.indexOf('keep='), whole.length - 4, whole.length - 1].map((length) => whole.slice(0, length))
    for (const text of [...cuts, `${whole}keep=true\n`, `${whole}keep=true`, whole.replace('keep=false', 'keep')]) {
      expect(look(text)).toEqual(['stays', 'unarmed its labels cannot be read'])
      expect(currentLabels(expired, text)).toBeNull()
    }
    expect(currentLabels({ team: 'web', ttl_secs: '5' }, whole)).toEqual({ ...expired, team: 'web' })
  })

  it('follows no link', () => {
    writeFileSync(join(folder, 'other'), file())
    symlinkSync('other', join(folder, 'labels'))
    expect(look(null)).toEqual(['stays', 'unarmed its labels cannot be read'])
  })

  it('does not count from a time of another boot, or from one that is not a number', () => {
    for (const text of [file().replace(/^clock \S+/, 'clock other'), file().replace(/\S+\n/, '9999+1\n')])
      expect(look(text)).toEqual(['stays', expect.stringContaining('unarmed its guard has no time reference')])
  })

  it('obeys a touch that lands between its decision and the end', () => {
    writeFileSync(join(folder, 'touched'), file({ expires_at: '3000' }))
    // The guard announces the end with `true`: the touch lands at exactly that moment.
    expect(look(file(), 'true() { mv "$lh_folder/touched" "$lh_folder/labels"; }')).toEqual(['stays', 'armed'])
  })
})

describe("the guard's files", () => {
  it('take no value that would write a line of its own', () => {
    expect(() => labelLines({ state: 'ready\nkeep=true' })).toThrow('line break')
  })

  it('do not let a box say that it is of another lease', () => {
    expect(currentLabels({ lease: 'ours' }, 'clock a 1\nlease=theirs\nstate=ready\nend\n')).toEqual({ lease: 'ours', state: 'ready' })
  })

  it.each([null, '', 'armed', 'unarmed \u001B[2J\n'])('count the status %j as no report', (status) => {
    expect(guardState({ process: 'running', status, labels: expired })).toEqual({
      kind: 'unarmed',
      why: 'its guard has not reported a status',
    })
  })
})

it.each(shells.filter((shell) => shell.startsWith('busybox')))('reads alike through the function for new versions of %s', (shell) => {
  const script = `printf ' a  b $(c) *\\n \\\\d \\nrest' | { read -r x y; IFS= read -r z; read -r _ w; printf '%s|' $? "$x" "$y" "$z" "$w" "$IFS"; }`
  const replaced = signalSafeRead.replace('/bin/sh --help', 'echo BusyBox v1.38.0')
  expect(runIn(shell, `${replaced}\ntype read`).stdout).toContain('function')
  expect(runIn(shell, `${replaced}\n${script}`)).toEqual(runIn(shell, script))
})
