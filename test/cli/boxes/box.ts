/** Runs the real executable against one long-lived box, from a git repository of the test's own. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { cleanEnvironment, executable } from '../../support/coordinator.ts'
import { runWithStreams } from '../../support/run-here.ts'
import { until } from '../../support/until.ts'

/** Starts a program as the leader of its own process group, without a terminal. */
export const startProgram = (words, options) => {
  const child = spawn(words[0], words.slice(1), { detached: true, ...options })
  const said = { out: '', err: '' }
  child.stdout.on('data', (chunk) => (said.out += chunk.toString('latin1')))
  child.stderr.on('data', (chunk) => (said.err += chunk))
  child.stdin.on('error', () => {})
  const ended = once(child, 'close').then(([status, signal]) => ({ status: status ?? signal, ...said }))
  return { child, ended, printed: (text) => until(() => said.out.includes(text), `it prints ${text}`), said }
}

export const boxAt = (root, id, env, program = executable) => {
  const folder = join(root, 'repository')
  mkdirSync(folder)
  const git = (...words) => execFileSync('git', ['-c', 'user.name=t', '-c', 'user.email=t@example.test', ...words], { cwd: folder })
  git('init', '-q')
  const options = { cwd: folder, env: cleanEnvironment({ HOME: root, ...env }) }
  const start = (words, more = {}) => startProgram(words, { ...options, ...more, env: { ...options.env, ...more.env } })
  const cli = (words, { input = '', ...more } = {}) => {
    const { child, ended } = start([program, ...words], more)
    child.stdin.end(input)
    return ended
  }
  const cliInProcess = (words, { input = '', cwd = folder, env: more = {} } = {}) =>
    runWithStreams(words, { environment: { ...options.env, ...more }, folder: cwd, home: root }, input)
  const commandsBy = (run) => ({
    cli: run,
    sh: (script, flags = [], more = {}) => run(['run', '--id', id, ...flags, '--', 'sh', '-c', script], more),
  })
  return {
    id,
    root,
    folder,
    git,
    start,
    ...commandsBy(cli),
    /** The same commands without a start of Node.js, for set-up and for cases that need no process. */
    inProcess: commandsBy(cliInProcess),
    /** What to put before a command so that it runs in the box. */
    prefix: [program, 'run', '-q', '--id', id, '--'],
    write: (files) => {
      for (const [path, text] of Object.entries(files)) {
        mkdirSync(dirname(join(folder, path)), { recursive: true })
        writeFileSync(join(folder, path), text)
      }
    },
  }
}

/** For shared cases, which the release tier also runs through the executable, in a pod. */
export const inProcess = (box) => ({ ...box, ...box.inProcess })
