/** The guest's service in a plain shell. Its tags are a file, and its self-delete action creates another. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { guardScript } from '../../../src/guard/script.ts'
import { guestScript, timedGuardScript } from '../../../src/providers/cloud/guest-script.ts'
import { backstopTags, guardTags, machineTags, supersededTags } from '../../../src/providers/cloud/guest-tags.ts'
import { removeFolder } from '../../support/remove-folder.ts'
import { until } from '../../support/until.ts'

const direct = { guard: guardScript, provider: 'aws' }

/** The guard's writes fail as on a full disk. */
const fill = (folder) => {
  for (const name of ['age.new', 'labels.new', 'labels']) symlinkSync('/dev/full', join(folder, name))
}

/** @param age `[value, seconds]`: how long the machine has seen that backstop or clock value before this boot */
const start = (tags, { age, role = null, readTags = 'cat tags', disk = 'writable' } = {}) => {
  const folder = mkdtempSync(join(tmpdir(), 'lh-guest-script-'))
  const put = (name, text) => writeFileSync(join(folder, name), text)
  const setTags = (next) => {
    put(
      'tags.new',
      Object.entries(next)
        .map((tag) => `${tag.join('=')}\n`)
        .join(''),
    )
    renameSync(join(folder, 'tags.new'), join(folder, 'tags'))
  }
  setTags(tags)
  put('guest', guestScript({ grantTo: null, direct: role }))
  put('polls', '')
  put('read-tags', `printf . >> polls\n${readTags}`)
  put('read-id', 'echo i-1')
  put('self-delete', 'touch deleted')
  if (age) put('age', `${age.join(' ')}\n`)
  if (disk === 'full') fill(folder)
  const env = { PATH: process.env.PATH, STATE_DIRECTORY: folder, LEASEHOLD_POLL_SECONDS: '0' }
  const child = spawn('sh', [join(folder, 'guest')], { cwd: folder, env, stdio: 'pipe' })
  let log = ''
  child.stdout.on('data', (chunk) => (log += chunk))
  onTestFinished(async () => {
    child.kill()
    await once(child, 'close')
    removeFolder(folder)
  })
  /** Whether it has ended itself after more polls than it needs to. */
  const ends = async () => {
    await until(() => readFileSync(join(folder, 'polls')).length > 12, 'twelve polls')
    return existsSync(join(folder, 'deleted'))
  }
  return { ends, log: () => log }
}

const aged = (tags, seconds) => [Object.entries(tags)[0].join('=').replace('leasehold_backstop_', ''), seconds]

describe('the backstop of a cloud machine', () => {
  const hour = backstopTags(3600)

  it.each([
    [3601, true],
    [3000, false],
  ])('after %i s of a lifetime of 3600 s, ends the machine: %s', async (seconds, ends) => {
    expect(await start(hour, { age: aged(hour, seconds) }).ends()).toBe(ends)
  })

  it.each([
    [{ DoNotDelete: 'true' }, false],
    [{ DoNotDelete: 'false' }, true],
    [{ DoNotDelete: 'true', leasehold_requested: '1' }, true],
  ])('when it is due, with the labels %j, ends the machine: %s', async (labels, ends) => {
    expect(await start({ ...hour, ...labels }, { age: aged(hour, 3601) }).ends()).toBe(ends)
  })

  it('obeys the highest order, compared as a number', async () => {
    const [late, current] = [backstopTags(60, 9), backstopTags(3600, 10)]
    expect(await start({ ...current, ...late }, { age: aged(late, 100) }).ends()).toBe(false)
    expect(await start({ ...current, ...late }, { age: aged(current, 3601) }).ends()).toBe(true)
    expect(supersededTags({ ...hour, ...late, ...current, ...backstopTags(1, 11), Name: 'x' }, 10)).toEqual([
      'leasehold_backstop_0',
      'leasehold_backstop_9',
    ])
  })

  it('counts from zero when the same order is written again', async () => {
    const age = ['4=3600-1', 5000]
    expect(await start(backstopTags(3600, 4), { age }).ends()).toBe(false)
    expect(await start({ leasehold_backstop_4: '3600-1' }, { age }).ends()).toBe(true)
  })

  it.each([
    ['a read that fails half way', 'cat tags; false', 'the tags cannot be read'],
    ['no tags', 'true', 'there is no backstop tag'],
    ['a lifetime that is no number', 'echo leasehold_backstop_0=soon', 'there is no backstop tag'],
  ])('does nothing after %s', async (_name, readTags, why) => {
    const guest = start(hour, { age: aged(hour, 9999), readTags })
    expect(await guest.ends()).toBe(false)
    expect(guest.log()).toBe(`leasehold: unarmed: ${why}\n`)
  })

  it('honours an extension that reaches the machine a few polls late', async () => {
    const readTags = 'cat tags; [ "$(wc -c < polls)" -lt 7 ] || echo leasehold_backstop_1=3600-1'
    expect(await start(hour, { age: aged(hour, 9999), readTags }).ends()).toBe(false)
  })

  it.each([
    ['i-1', true],
    ['i-0', false],
  ])('on machine i-1 with the tags of %s, ends the machine: %s', async (id, ends) => {
    expect(await start({ ...hour, ...machineTags(id) }, { age: aged(hour, 9999) }).ends()).toBe(ends)
  })
})

describe('the guard of a direct cloud machine', () => {
  // The writer's clock is decades behind this machine's.
  const now = 1_000_000
  const labels = { leasehold: 'true', provider: 'aws', keep: 'false', state: 'ready', expires_at: String(now + 600) }

  it.each([
    ['expired', {}, 700, true],
    ['not expired', {}, 400, false],
    ['expired but kept', { keep: 'true' }, 700, false],
    ['expired, with a label that someone added', { 'team/Do-Not-Delete': '' }, 700, false],
    ['expired, with that label turned off', { DoNotDelete: 'false' }, 700, true],
    ['expired, with a label that its create asked for', { DoNotDelete: 'true', leasehold_requested: '1' }, 700, true],
    ["expired, with a policy's tag", { 'backup-retention': '30d' }, 700, true],
    ['expired while running', { state: 'running' }, 700, false],
    ['running and over 12 hours past its expiry', { state: 'running' }, 44_000, true],
    ['released', { state: 'released' }, 0, true],
    ['expired, of another provider', { provider: 'docker' }, 700, false],
  ])('%s', async (_name, change, seconds, ends) => {
    expect(await start(guardTags({ ...labels, ...change }, now * 1000), { role: direct, age: [now, seconds] }).ends()).toBe(ends)
  })

  it.each([
    [700, true],
    [400, false],
  ])('on a full disk, after %i of 600 s, ends the machine: %s', async (seconds, ends) => {
    expect(await start(guardTags(labels, now * 1000), { role: direct, age: [now, seconds], disk: 'full' }).ends()).toBe(ends)
  })

  it('that a timer runs on a full disk counts from one run to the next, and keeps the saved count whole', () => {
    const folder = mkdtempSync(join(tmpdir(), 'lh-guest-script-'))
    onTestFinished(() => rmSync(folder, { recursive: true }))
    const tags = Object.entries(guardTags(labels, now * 1000)).map((tag) => `echo ${tag.join('=')}`)
    const guest = timedGuardScript(guardScript, 'aws').replaceAll('/proc/uptime', 'uptime')
    const files = { guest, 'read-tags': tags.join('\n'), 'self-delete': 'touch deleted', report: '', age: '7 9000\n' }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
    fill(folder)
    mkdirSync(join(folder, 'run'))
    const endsAt = (uptime) => {
      writeFileSync(join(folder, 'uptime'), `${uptime}.00 0\n`)
      const env = { PATH: process.env.PATH, STATE_DIRECTORY: folder, RUNTIME_DIRECTORY: join(folder, 'run') }
      spawnSync('sh', [join(folder, 'guest')], { cwd: folder, env })
      return existsSync(join(folder, 'deleted'))
    }
    expect([100, 600, 800].map(endsAt)).toEqual([false, false, true])
    expect(readFileSync(join(folder, 'age'), 'utf8')).toBe('7 9000\n')
  })

  it('does nothing when the tags cannot be read', async () => {
    const tags = guardTags({ ...labels, state: 'released' }, now * 1000)
    expect(await start(tags, { role: direct, readTags: 'cat tags; false' }).ends()).toBe(false)
  })
})
