/** Runs the same scripts with and without `run`, and compares what the caller sees. */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { expect, it } from 'vitest'
import { quote } from '../../../src/lib/shell-variables.ts'
import { deliversOutput } from './output.ts'

export const behavesAsWithoutRun = (box) => {
  /** @param play gets the words to put before the command */
  const both = async (play) => {
    const [plain, boxed] = await Promise.all([play([]), play(box().prefix)])
    expect(boxed).toEqual(plain)
    return boxed
  }
  /** `"$@"` in the script runs a command. */
  const script = (text, input = '') =>
    both((prefix) => {
      const { child, ended } = box().start(['sh', '-c', text, 'sh', ...prefix])
      child.stdin.end(input)
      return ended
    })

  deliversOutput(box)

  it('passes both outputs, binary input and the exit status 255', async () => {
    const input = Buffer.concat([randomBytes(1_000_000), Buffer.of(0xf8)])
    const { status, out, err } = await script(`"$@" sh -c 'cat; echo err >&2; exit 255'`, input)
    expect([status, out === input.toString('latin1'), err]).toEqual([255, true, 'err\n'])
  })

  it('passes arguments as data', async () => {
    const words = ['', 'a b', "it's", '$(echo no)', '`x`;*', 'two\nlines', '\\', '-n', '~']
    const { out } = await script(`"$@" sh -c 'printf "[%s]" "$@"' sh ${words.map(quote).join(' ')}`)
    expect(out).toBe(words.map((word) => `[${word}]`).join(''))
  })

  it('exits with 128 + n after a signal, and with 127 for a missing command', async () => {
    const { out } = await script(`exec 2> /dev/null; "$@" sh -c 'kill -TERM $$'; echo $?; "$@" no-such-program; echo $?`)
    expect(out).toBe('143\n127\n')
  })

  it('returns while a background process still holds the output', async () => {
    const { status } = await script(`"$@" sh -c 'sleep 600 & echo $!' > pid$# 2>&1 && "$@" sh -c "kill $(cat pid$#)" && rm pid$#`)
    expect(status).toBe(0)
  })

  it.each([
    ['INT', 'the group'],
    ['TERM', 'run'],
    ['USR1', 'the group'],
  ])('delivers SIG%s once when it is sent to %s', async (name, to) => {
    // After the first signal it keeps listening for a second one.
    const counter = `n=0; trap 'n=$((n + 1))' ${name}; echo ready; left=8
      while [ $left -gt 0 ]; do (trap '' ${name}; sleep 0.1) & wait $!; [ $n = 0 ] || left=$((left - 1)); done; echo "got $n"`
    const { status, out } = await both(async (prefix) => {
      const { child, ended, printed } = box().start([...prefix, 'sh', '-c', `exec 2> /dev/null; ${counter}`])
      await printed('ready')
      process.kill(to === 'run' ? child.pid : -child.pid, `SIG${name}`)
      return ended
    })
    expect([status, out]).toEqual([0, 'ready\ngot 1\n'])
  })

  it('leaves an ignored signal ignored', async () => {
    const { out } = await both(async (prefix) => {
      const command = ['sh', '-c', 'echo ready; read line; kill -HUP $$; echo "survived $line"']
      const { child, ended, printed } = box().start(['nohup', ...prefix, ...command])
      await printed('ready')
      process.kill(-child.pid, 'SIGHUP')
      child.stdin.end('it\n')
      return ended
    })
    expect(out).toBe('ready\nsurvived it\n')
  })

  it('ends the command with 141 when its reader has left', async () => {
    expect(await script(`{ "$@" yes; echo $? >&2; } | head -1`)).toEqual({ status: 0, out: 'y\n', err: '141\n' })
  })

  it('fails and says so when the output cannot be written', async () => {
    const { out } = await script(`said=$("$@" ls / 2>&1 > /dev/full) || echo "$said" | grep -ci 'no space left'`)
    expect(out).toBe('1\n')
  })

  it('passes the terminal, its size and Ctrl-C', async () => {
    const command = `trap 'echo got; exit 5' INT; stty size; echo ready; while :; do sleep 0.1; done`
    const { status, out } = await both(async (prefix) => {
      const line = `stty rows 33 cols 77; exec ${[...prefix, 'sh', '-c', command].map(quote).join(' ')}`
      const { child, ended, printed } = box().start(['script', '-qec', line, '/dev/null'])
      await printed('ready')
      child.stdin.write('\x03')
      const result = await ended
      // The terminal may already be restored when the last line is written, and then adds a carriage return.
      return { ...result, out: result.out.replace(/\r+\n$/, '\r\n') }
    })
    expect([status, out]).toEqual([5, '33 77\r\nready\r\n^Cgot\r\n'])
  })

  it('passes a new size of the terminal', async () => {
    const command = 'echo ready; until [ "$(stty size)" = "40 77" ]; do sleep 0.1; done'
    const line = `tty; stty rows 33 cols 77; exec ${[...box().prefix, 'sh', '-c', command].map(quote).join(' ')}`
    const { ended, printed, said } = box().start(['script', '-qec', line, '/dev/null'])
    await printed('ready')
    execFileSync('stty', ['-F', said.out.split('\r')[0], 'rows', '40'])
    expect((await ended).status).toBe(0)
  })

  it('shows a command its own processes in /proc', async () => {
    expect((await script(`"$@" sh -c 'cat /proc/$$/comm; true'`)).out).toBe('sh\n')
  })

  it('opens a shell with "leasehold ssh"', async () => {
    const { status, out } = await box().cli(['ssh', box().id], { input: 'echo "in $LEASEHOLD_LEASE_ID"; exit 4\n' })
    expect([status, out]).toEqual([4, expect.stringContaining(`in ${box().id}\n`)])
  })
}
