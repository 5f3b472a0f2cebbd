/** The three callers of a command, with one shape. `outcome` resolves with the command's own status, or with a named error. */
import { PassThrough } from 'node:stream'
import { silentReporter } from '../../src/box/context.ts'
import { attachLease } from '../../src/leasing/handle.ts'
import { createHolder } from '../../src/leasing/holder.ts'
import { runInBox } from '../../src/leasing/run/index.ts'
import { openSharedSession } from '../../src/leasing/shared-session.ts'
import { attachBox } from '../../src/library/index.ts'
import { executable } from '../support/coordinator.ts'

const codeOf = (error) => error.code ?? Promise.reject(error)

const thenClose = async (outcome, close) => {
  try {
    return await outcome
  } finally {
    await close()
  }
}

const handle = async ({ options: { environment }, root, folder }, id, words) => {
  const { session, close } = await openSharedSession({ environment, folder, home: root }, () => {})
  const holder = createHolder(session, { environment, folder, now: Date.now, reporter: silentReporter, notify() {} })
  const stdio = { stdin: null, stdout: new PassThrough(), stderr: new PassThrough().resume() }
  const running = runInBox(await attachLease(holder, id), { words, stdio, signal: new AbortController().signal })
  const outcome = running.then(({ error, failure, status }) => (error ? codeOf(error) : (failure?.code ?? status)), codeOf)
  return {
    stdout: stdio.stdout,
    outcome: thenClose(
      outcome.finally(() => stdio.stdout.end()),
      close,
    ),
  }
}

const library = async (world, id, words) => {
  const box = await attachBox(id, world.options)
  const { stdin, stdout, exited } = await box.spawn(words)
  stdin.end()
  return {
    stdout,
    outcome: thenClose(
      exited.then(({ exitCode }) => exitCode, codeOf),
      () => box.detach(),
    ),
  }
}

const messages = {
  lease_ended: /(reached its TTL|was released).*terminated/,
  box_dead: /(no longer running|restarted).*terminated/,
  connection_lost: /before the command reported/,
}

const run = (world, id, words) => {
  const { child, ended } = world.start([executable, 'run', '-q', '--reclaim', '--id', id, '--', ...words])
  child.stdin.end()
  const named = (err) => Object.keys(messages).find((code) => messages[code].test(err))
  return { stdout: child.stdout, outcome: ended.then(({ status, err }) => (status !== 0 && named(err)) || status) }
}

export const callers = { handle, library, run }
