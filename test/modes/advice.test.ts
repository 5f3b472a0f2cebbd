/** Runs each command that a message about a lease suggests, where and when it was printed. */
import { describe, expect, it } from 'vitest'
import { makeBusybox } from '../library/world.ts'
import { startGateway } from '../support/gateway.ts'
import { dockerEngine, withOwnDocker } from '../support/services/docker-suite.ts'
import { commandsIn, follow, isFinal } from './advice/follow.ts'
import { situations } from './advice/situations.ts'
import { busybox, databaseImage, withDatabase } from './advice/steps.ts'
import { openComputer, slow } from './world.ts'

let hasBusybox = false

const open = async (mode, provider, env) => {
  const engine = provider === 'docker' ? await dockerEngine() : { provider }
  const computer = await openComputer(mode, engine, env)
  if (engine.host && !hasBusybox) {
    makeBusybox(computer.root, engine.host, busybox)
    const container = await computer.docker('create', busybox, 'true')
    await computer.docker('commit', '--change', 'VOLUME /data', container, databaseImage)
    await computer.docker('rm', container)
    hasBusybox = true
  }
  return engine.host ? withDatabase(computer) : computer
}

/** A command that has lost its `--direct` fails here. */
const wrongCoordinator = async () => {
  const { url } = await startGateway('', () => ({ status: 400, body: { error: 'bad_request', message: 'this is the coordinator' } }))
  return { LEASEHOLD_URL: url, LEASEHOLD_TOKEN: 'unused' }
}

/** The short answer of `explain` has only its first step. */
const withEveryStep = async (cli, line) => {
  const result = await cli(line)
  if (!/^explain \S+$/.test(line)) return result
  const [, steps = ''] = /^(Next:.*?\n)\n/ms.exec((await cli(`${line} --verbose`)).out) ?? []
  return { ...result, out: result.out.replace(/^Next:.*\n/m, steps) }
}

const deletesBox = (command) => /^stop(?!.*--retain)/.test(command)

/** @param choice which of the message's final commands to run */
const play = async (setting, situation, choice = 0) => {
  const { mode, provider, isFlagged } = setting
  const [, steps, suggested, { from = 'a', fix = [], fixFor = {}, effect, env } = {}] = situation
  const computer = await open(mode, provider, env)
  const perform = async (some = []) => {
    for (const step of some) await (typeof step === 'string' ? computer.ok(step) : step(computer))
  }
  await perform(steps.slice(0, -1))
  const variables = isFlagged ? await wrongCoordinator() : {}
  const flagged = (line) => `--direct ${line}`
  const cli = (line, _, more = variables) => computer.cli(isFlagged ? flagged(line) : line, from, more)
  const last = steps.at(-1)
  const { out = '', err } = await (typeof last === 'string' ? withEveryStep(cli, last) : last({ ...computer, cli }))
  const commands = commandsIn(out + err)
  expect(commands.map((line) => line.split(' ')[0]).join(' '), out + err).toBe(suggested[mode] ?? suggested)
  const databases = (await computer.databases?.()) ?? []
  const isUnasked = !(typeof last === 'string' && last.startsWith('stop'))
  if (databases.length > 0 && isUnasked && commands.some(deletesBox)) expect(out + err).toContain("services' data")
  await perform(fix)
  const finals = commands.filter(isFinal)
  for (const command of [...commands.filter((line) => !isFinal(line)), ...finals.slice(choice, choice + 1)]) {
    await perform(fixFor[command.split(' ')[0]])
    await follow(computer, command, { from, variables, effect })
    if (databases.length > 0 && !isFinal(command)) expect(await computer.databases(), command).toEqual(expect.arrayContaining(databases))
  }
  if (choice + 1 < finals.length) await play(setting, situation, choice + 1)
}

/** `--direct` is the harder case of direct mode, so the slower providers leave out the first. */
const ways = [
  ['without a coordinator', 'direct', false],
  ['with --direct', 'direct', true],
  ['with a coordinator', 'coordinator', false],
]

withOwnDocker('advice', () => {
  for (const [provider, all] of Object.entries(situations))
    describe.each(ways.slice(provider === 'simulated' ? 0 : 1))(`on ${provider} %s`, slow, (_, mode, isFlagged) => {
      for (const situation of all.filter(([, , suggested]) => typeof suggested === 'string' || mode in suggested))
        it(`works for ${situation[0] as string}`, () => play({ mode, provider, isFlagged }, situation))
    })
})
