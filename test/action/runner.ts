/** Stands in for GitHub's runner: a process of its own that starts each step as its child, with the runner's variables and files. */
import { fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join, resolve } from 'node:path'
import { onTestFinished } from 'vitest'
import { parse } from 'yaml'
import { listPids, processEnvironment } from '../../src/lib/host.ts'
import { cleanEnvironment } from '../support/coordinator.ts'
import { removeFolder } from '../support/remove-folder.ts'
import { until } from '../support/until.ts'

export const checkout = resolve(import.meta.dirname, '../..')
export const manifest = parse(readFileSync(join(checkout, 'action.yml'), 'utf8'))

const blocksIn = (file) =>
  Object.fromEntries([...readFileSync(file, 'utf8').matchAll(/^(.+?)<<(.+)\n([^]*?)\n\2$/gm)].map(([, name, , value]) => [name, value]))
const prefixed = (prefix, values) => Object.fromEntries(Object.entries(values).map(([name, value]) => [prefix + name, String(value)]))

export const startJob = (inputs, { env = {}, action = checkout, workspace = '' } = {}) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "lh-job '$ ")))
  const [temp, cwd] = [join(root, 'temp'), workspace || join(root, 'work')]
  for (const folder of [temp, cwd]) mkdirSync(folder, { recursive: true })
  const files = Object.fromEntries(['STATE', 'OUTPUT', 'ENV', 'PATH'].map((name) => [`GITHUB_${name}`, join(root, name)]))
  for (const file of Object.values(files)) writeFileSync(file, '')
  const tracking = randomUUID()
  const base = cleanEnvironment({ ...env, ...files, RUNNER_TEMP: temp, RUNNER_TRACKING_ID: tracking })
  const worker = fork(join(import.meta.dirname, 'worker.ts'), { execArgv: [] })

  /** The job's processes, found as the runner finds orphans. */
  const processes = () => listPids().filter((pid) => processEnvironment(pid).values?.get('RUNNER_TRACKING_ID') === tracking)
  const killAll = async () => {
    // Stopped first, so that none reacts to the death of another.
    for (const signal of ['SIGSTOP', 'SIGKILL'])
      for (const pid of processes())
        try {
          process.kill(pid, signal)
        } catch {}
    worker.kill('SIGKILL')
  }
  onTestFinished(async () => {
    await killAll()
    removeFolder(root)
  })

  let steps = 0
  const start = (words, more) => {
    const log = join(root, `step-${++steps}.log`)
    writeFileSync(log, '')
    const PATH = [...readFileSync(files.GITHUB_PATH, 'utf8').split('\n').filter(Boolean), base.PATH].join(delimiter)
    worker.send({ words, cwd, log, env: { ...base, PATH, ...more } })
    const output = () => readFileSync(log, 'utf8')
    return {
      ended: once(worker, 'message').then(([{ status }]) => ({ status, log: output() })),
      printed: (text) => until(() => output().includes(text), `the step prints ${text}`, 120_000),
      signal: (signal) => worker.send({ signal }),
    }
  }
  const defaults = Object.entries(manifest.inputs).map(([name, input]) => [name.toUpperCase(), inputs[name] ?? input.default ?? ''])
  const given = prefixed('INPUT_', Object.fromEntries(defaults))
  const state = () => blocksIn(files.GITHUB_STATE)
  return {
    temp,
    cwd,
    state,
    processes,
    killAll,
    killRunner: () => worker.kill('SIGKILL'),
    outputs: () => blocksIn(files.GITHUB_OUTPUT),
    main: (wrapper = []) => start([...wrapper, process.execPath, join(action, manifest.runs.main)], given),
    post: () => start([process.execPath, join(action, manifest.runs.post)], { ...given, ...prefixed('STATE_', state()) }).ended,
    /** A `run:` step. */
    step(script, shell = 'bash -e {0}', more = {}) {
      const file = join(root, `script-${steps}`)
      writeFileSync(file, script)
      return start(
        shell.split(' ').map((word) => (word === '{0}' ? file : word)),
        more,
      )
    },
  }
}
