/**
 * Random histories of tokens, kills, sleeps and commands, with the real executable on the Hetzner fake. The test reads none of the
 * watcher's files: it only moves the clocks, lets each shell tick, and asks the cloud.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { listPids, processStat } from '../../src/lib/host.ts'
import { refusal } from '../support/hetzner/fake.ts'
import { token as firstToken } from '../support/hetzner/server.ts'
import { tier } from '../support/tiers.ts'
import { until } from '../support/until.ts'
import { hourMs, minuteMs, open, slow } from './watcher-world.ts'

const procFile = (pid, name) => {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch {
    return ''
  }
}

/** @returns whether the rule demanded a deletion */
const play = async (history) => {
  const { root, cloud, cli, warmup, pass } = await open()
  let skippedMs = 0
  const writeTool = (name, text) => writeFileSync(join(root, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 })
  // The shells tick only when the test says so, and their clock is the data folder's.
  writeTool('sleep', 'exec tail -f /dev/null')
  const setClock = () => writeFileSync(join(root, 'skipped'), `${skippedMs / 1000}\n`)
  writeTool('date', `read -r skipped < ${root}/skipped; echo $(($(/bin/date +%s) + skipped))`)
  setClock()
  const envOf = (HCLOUD_TOKEN) => ({ env: { HCLOUD_TOKEN, PATH: `${root}:${process.env.PATH}` } })
  const { id } = await warmup('--ttl 24h --idle 2h', envOf(firstToken))
  const [server] = cloud.fake.servers.values()
  const untilExpiry = () => server.labels.expires_at * 1000 - Date.now() - skippedMs

  const shells = () =>
    listPids().filter((pid) => procFile(pid, 'cmdline').includes(`leasehold-watcher\0${root}/`) && processStat(pid)?.session === pid)
  const isIdle = (pid) => procFile(pid, `task/${pid}/children`).trim().split(' ').length <= 1 && processStat(pid)?.state !== 'R'
  const settle = () =>
    until(async () => shells().every(isIdle) && (await sleep(30, true)) && shells().every(isIdle), 'the shells are idle', 120_000)
  const skip = async (ms) => {
    skippedMs += ms
    pass(ms)
    setClock()
    for (const pid of shells()) {
      try {
        writeFileSync(`/proc/${pid}/fd/0`, '\n')
      } catch {
        // It has just exited.
      }
    }
    await settle()
    if (untilExpiry() > 0) expect(cloud.fake.servers.size, 'it was deleted early').toBe(1)
  }

  const readOnly = 'readonly'.padEnd(64, '0')
  const answer = (call) => (call.method === 'GET' ? cloud.fake.answer(call) : refusal(401, 'token_readonly'))
  cloud.tokens.set(readOnly, { answer })
  const issued = [firstToken]
  let exported = firstToken
  let lastReached = firstToken
  const command = async (line) => {
    const before = cloud.calls.length
    await cli(line, envOf(exported))
    if (cloud.calls.slice(before).some(({ status }) => status < 300)) lastReached = exported
    await settle()
  }
  const use = (token) => {
    exported = token
  }
  const steps = {
    rotate() {
      exported = `token${issued.length}`.padEnd(64, '0')
      issued.push(exported)
      cloud.tokens.set(exported, cloud.fake)
    },
    'revoke-old': () => issued.slice(0, -1).forEach((one) => cloud.tokens.delete(one)),
    'read-only': () => use(readOnly),
    'no-token': () => use(''),
    'own-token': () => use(issued.at(-1)),
    async kill() {
      for (const pid of shells()) process.kill(-pid, 'SIGKILL')
      await until(() => shells().length === 0, 'the shells are dead')
      lastReached = null
    },
    nap: () => skip(20 * minuteMs),
    sleep: () => skip(3 * hourMs),
    list: () => command('list'),
    explain: () => command(`explain ${id}`),
    doctor: () => command('doctor'),
    write: () => command(`heartbeat ${id}`),
  }
  for (const name of history) if (cloud.fake.servers.size > 0) await steps[name]()

  const canDelete = cloud.tokens.get(lastReached) === cloud.fake
  if (untilExpiry() > 2 * minuteMs) await skip(Math.floor(untilExpiry() / minuteMs - 1) * minuteMs)
  // Half an hour awake covers the rest, and a back-off that so few failures can have reached.
  for (let awake = 0; canDelete && awake < 20 && cloud.fake.left().some(Boolean); awake++) await skip(90_000)
  if (canDelete) expect(cloud.fake.left(), history.join(' ')).toEqual([0, 0, 0])
  for (const pid of shells()) process.kill(-pid, 'SIGKILL')
  return canDelete
}

const known = [
  ['merge', 'rotate doctor revoke-old'],
  ['release', 'rotate revoke-old explain'],
  ['release', 'kill no-token list own-token explain'],
  ['release', 'kill read-only explain own-token doctor'],
  ['release', 'kill read-only explain sleep nap own-token explain'],
].filter(([of]) => of === tier)

it.each(known)('(%s) deletes after: %s', slow, async (_, history) => {
  expect(await play(history.split(' '))).toBe(true)
})

const replaced = 'rotate revoke-old'
const changes = [replaced, replaced, 'rotate', 'own-token', 'read-only', 'no-token']
const events = ['', 'kill', 'kill', 'nap', 'sleep', 'revoke-old']
const commands = ['list', 'explain', 'doctor', 'write']

const historyOf = (seed) => {
  let state = seed * 2_654_435_761
  const pick = (items) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    return items[Math.floor((state / 2 ** 32) * items.length)]
  }
  const round = () => [pick(changes), pick(events), pick(commands)]
  // Most histories must end in a state about which the rule says something.
  const last = [pick([replaced, replaced, 'rotate', 'own-token']), pick(['explain', 'explain', 'doctor', 'write'])]
  const afterwards = pick(['', 'revoke-old', 'sleep', 'no-token list', 'read-only explain'])
  return [...round(), ...round(), ...last, afterwards].filter(Boolean).join(' ')
}

const seeds = Array.from({ length: tier === 'release' ? 10 : 1 }, (_, at) => at + 1)

it.each(seeds.map((seed) => [seed, historyOf(seed)]))(
  'deletes on time if the last credentials that reached the account can (seed %i: %s)',
  slow,
  async (_, history) => void (await play(history.split(' '))),
)
