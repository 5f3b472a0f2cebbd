/** No output is lost in silence, in any kind of box. */
import { hash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { quote } from '../../../src/lib/shell-variables.ts'
import { tier } from '../../support/tiers.ts'
import { patience } from '../../support/until.ts'

export const deliversOutput = (get) => {
  const late = '(while kill -0 $$ 2> /dev/null; do sleep 0.1; done; sleep 0.3; echo late) & exit 3'

  it.each(['pipes', 'a terminal'])('delivers what a background process prints just after the exit, with %s', async (kind) => {
    const line = `${[...get().prefix, 'sh', '-c', late].map(quote).join(' ')}; echo "status $?"`
    const { out } = await get().start(kind === 'pipes' ? ['sh', '-c', line] : ['script', '-qec', line, '/dev/null']).ended
    expect(out.replaceAll('\r', '')).toBe('late\nstatus 3\n')
  })

  it('reports the status of a command that never reads its input', async () => {
    for (let left = tier === 'release' ? 8 : 1; left > 0; left -= 1)
      expect(await get().sh('exit 3', ['-q'], { input: Buffer.alloc(5e6) })).toEqual({ status: 3, out: '', err: '' })
  })

  it.runIf(tier === 'release')(
    'delivers 20 MB to a slow reader, to a download and from a log',
    { timeout: 120_000 * patience },
    async () => {
      const box = get()
      const { child, ended } = box.start([...box.prefix, 'sh', '-c', 'head -c 20000000 /dev/urandom > big; sha256sum < big >&2; cat big'])
      // The last 8 MB, which can be on their way when the command exits, are read at 1 MB/s.
      child.stdout.on('data', ({ length }) => {
        child.stdout.pause()
        setTimeout(() => child.stdout.resume(), child.stdout.bytesRead > 12e6 ? length / 1000 : 1)
      })
      child.stdin.end()
      const { status, out, err } = await ended
      const bytes = Buffer.from(out, 'latin1')
      expect([status, bytes.length, err]).toEqual([0, 20e6, `${hash('sha256', bytes)}  -\n`])
      expect(await box.cli(['cp', `${box.id}:big`, box.root])).toMatchObject({ status: 0 })
      expect(readFileSync(join(box.root, 'big')).equals(bytes)).toBe(true)
      await box.sh('head -c 6000000 big; : > big', ['--detach'])
      // The download collects the job, which would otherwise stop later syncs.
      const logged = await box.cli(['logs', box.id, '--follow', '--download', 'big', '--download-to', join(box.root, 'job')])
      expect(logged.out === out.slice(0, 6e6)).toBe(true)
      await box.sh('rm big')
    },
  )
}

/** In a container the wrapper waits for its client, and is the ancestor without a parent. */
export const leavesNoWrapper = (get) =>
  it('leaves no wrapper behind after a large output, although its input stays open', async () => {
    const top = 'up=$$; while [ $up != 0 ]; do read -r pid _ _ up _ < /proc/$up/stat; done; echo $pid >&2; seq 100000'
    const { err } = await get().start([...get().prefix, 'sh', '-c', top]).ended
    expect(err).toMatch(/^\d+\n$/)
    await expect.poll(async () => (await get().sh(`test -d /proc/${err}`)).status).toBe(1)
  })
