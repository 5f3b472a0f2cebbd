/** Cases of `logs --follow --stop`, for any box. */
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { executable } from '../../support/coordinator.ts'

const waitsForGo = 'echo begun; until [ -e go ]; do sleep 0.1; done; rm go'

/** Detaches a script in a new lease. */
export const detachJob = async (box, flags, script) => {
  const ok = async (words) => {
    const ran = await box.cli(words)
    expect(ran.status, ran.err).toBe(0)
    return ran
  }
  const started = await ok(['run', '--detach', ...flags, ...(script ? ['--', 'sh', '-c', script] : [])])
  const id = started.out.trim()
  const saved = join(box.root, 'saved')
  const words = (...paths) => [
    ...`logs ${id} --follow --stop`.split(' '),
    ...paths.flatMap((path) => ['--download', path, '--download-to', saved]),
  ]
  return {
    id,
    started,
    saved,
    words,
    ok: (line, ...rest) => ok([...line.split(' '), ...rest]),
    collect: (...paths) => box.cli(words(...paths)),
    follow: async () => {
      const follower = box.start([executable, ...words()])
      await follower.printed('begun')
      return follower
    },
    state: async () => JSON.parse((await ok(['list', '--json'])).out).find((one) => one.id === id).state,
    read: (path) => readFileSync(join(saved, path), 'utf8'),
  }
}

export const instantFailure = async (box, flags) => {
  const job = await detachJob(box, flags, 'echo broken | tee log; exit 3')
  expect(await job.collect('log', 'model')).toMatchObject({ status: 3, out: 'broken\n', err: expect.stringContaining('produce model') })
  expect([job.read('log'), await job.state()]).toEqual(['broken\n', 'released'])
  expect(await job.collect('log')).toMatchObject({ status: 125, err: expect.stringContaining('has ended') })
  expect(job.read('log')).toBe('broken\n')
}

/** GNU `timeout` leaves the process group, and a writer that keeps the job's output open keeps its supervisor alive. */
export const backgroundWriter = async (box, flags) => {
  const writer = `sh -c 'until [ -e go ]; do sleep 0.1; done; echo rest >> model'`
  const job = await detachJob(box, flags, `echo first > model; nohup timeout 600 ${writer} &`)
  const early = await job.collect('model')
  expect(early).toMatchObject({ status: 0, err: expect.stringMatching(/\(process \d+\).*may be incomplete\n.*was not released/s) })
  expect(await job.collect()).toMatchObject({ status: 0, err: expect.stringContaining(`"leasehold kill ${job.id}"`) })
  await job.ok(`run --id ${job.id} -- sh -c`, 'touch go; until grep -q rest model; do sleep 0.1; done')
  expect(await job.collect('model')).toMatchObject({ status: 0, err: expect.not.stringContaining('warning') })
  expect([job.read('model'), await job.state()]).toEqual(['first\nrest\n', 'released'])
}

export const backgroundServer = async (box, flags) => {
  const server = await detachJob(box, flags, 'timeout 600 sleep 600 > /dev/null 2>&1 &')
  expect(await server.collect()).toMatchObject({ status: 0, err: expect.stringContaining('sleep (process') })
  const second = await box.cli(['run', '--id', server.id, '--detach', '--', 'true'])
  expect(second).toMatchObject({ status: 2, err: expect.stringMatching(/\(sh, started \d.* ago\).*omit --detach.*--replace/) })
  expect((await server.ok(`kill ${server.id}`)).out).toContain('Stopped')
  await server.collect()
  expect(await server.state()).toBe('released')
}

/** @param cut ends the connections to the box, and returns the function that allows new ones */
export const mishaps = async (box, flags, cut?) => {
  const job = await detachJob(box, flags, waitsForGo)
  const leaves = async (ending, status, text) => {
    expect(await ending).toMatchObject({ status, err: expect.stringContaining(text) })
    expect(await job.state()).toBe('active')
  }
  const interrupted = await job.follow()
  interrupted.child.kill('SIGINT')
  await leaves(interrupted.ended, 130, 'did not release')

  // This follower outlasts the cut.
  const replaced = await job.follow()
  if (cut) {
    const impatient = box.start([executable, ...job.words(), '--connect-timeout', '10s'])
    await impatient.printed('begun')
    const restore = cut()
    await leaves(impatient.ended, 125, 'cannot read the output')
    restore()
  }
  await job.ok(`run --id ${job.id} --detach --replace -- sh -c`, `${waitsForGo}; head -c 300000 /dev/zero > result; exit 125`)
  await leaves(replaced.ended, 125, 'replaced')

  expect(JSON.parse((await job.ok(`logs ${job.id} --json`)).out).state).toBe('running')
  await job.ok(`run --id ${job.id} -- touch go`)
  await leaves(box.cli(['logs', job.id, '--follow']), 125, 'exited with status 125')

  const inShell = (prefix, script, ...paths) => box.start([...prefix, 'sh', '-c', script, 'sh', executable, ...job.words(...paths)]).ended
  await leaves(inShell([], '"$@" > /dev/full'), 125, 'output could not be written')
  mkdirSync(job.saved)
  await leaves(inShell(['unshare', '--mount'], `mount -t tmpfs -o size=64k none ${job.saved} && "$@"`, 'result'), 125, 'ENOSPC')
  await leaves(job.collect(), 125, 'the download of result')

  const hold = JSON.parse((await job.ok(`hold add ${job.id} --reason wanted --json`)).out)
  await leaves(job.collect('result'), 125, 'a hold')
  await job.ok(`hold remove ${hold.id}`)
  expect(await job.collect()).toMatchObject({ status: 125, out: 'begun\n', err: expect.stringContaining('released lease') })
  expect([job.read('result').length, await job.state()]).toEqual([300_000, 'released'])
}
