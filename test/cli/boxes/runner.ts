/** Runs of a checkout in a reused box that is a folder of this machine. Only the lease is a stand-in. */
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { onTestFinished } from 'vitest'
import { readDetached } from '../../../src/box/detached/index.ts'
import { createLink } from '../../../src/box/link.ts'
import { detachInBox, runInBox, syncBackOnly } from '../../../src/leasing/run/index.ts'
import { hex } from '../../../src/lib/ids.ts'
import { exec } from '../../../src/library/commands.ts'
import { detachedOf } from '../../../src/library/detached.ts'
import { unsavedDownloads } from '../../../src/library/downloads.ts'
import { filesOf } from '../../../src/library/files.ts'
import { markedCommands } from '../../../src/lib/remote/marked.ts'
import { openClaims } from '../../../src/store/claims.ts'
import { unsavedRecord } from '../../../src/store/unsaved.ts'
import { removeJobFolders } from '../../support/job-folders.ts'
import { tier } from '../../support/tiers.ts'

const firstSeed = Number(process.env.LEASEHOLD_SYNC_SEED ?? 1)
const seedCount = Number(process.env.LEASEHOLD_SYNC_RUNS ?? (tier === 'release' ? 8 : 1))
export const syncSeeds = Array.from({ length: seedCount }, (_, at) => firstSeed + at)

export const standInLease = () => {
  const now = new Date().toISOString()
  const times = { createdAt: now, lastTouchedAt: now, expiresAt: '2999-01-01T00:00:00Z' }
  return { ...times, id: `lh_${hex(6)}`, slug: 'box', reuse: 'dev', state: 'active', fleet: null, cleanup: { state: 'none' } }
}

/** `getBox` serves Leasehold's own scripts, and `box` the commands. The checkout's data folder is beside it. */
export const runnerAt = (folder, lease, box, getBox = () => box) => {
  const claims = openClaims(`${folder}.data`)
  const connect = ({ origin = 'reused', onSaid, onStep = (_step, work) => work, handle: more }) => {
    const lines = []
    const say = (text) => {
      lines.push(text)
      onSaid?.(text)
    }
    const transport = {
      connect: async () => (words) => getBox().open(words),
      commands: (_access, { endFile }) => markedCommands({ name: 'session', where: 'here', mode: 'copy', endFile, open: box.open }, {}),
    }
    const link = createLink(transport, { kind: 'ssh', folder: box.folder }, {}, (why) => new Error(why))
    const connection = { ...link, lease, check: async () => {}, retrying: (signal, step) => step(link.shell(signal)) }
    const holder = {
      folder,
      claims,
      direct: {},
      client: { call: async () => ({ body: { lease } }), get: async () => ({ lease }) },
      environment: { PATH: process.env.PATH, GIT_CONFIG_GLOBAL: '/dev/null' },
      reporter: { info: say, notice: say, warn: say, during: onStep },
    }
    const use = { connection, ended: new AbortController().signal, call: (signal, call) => call(signal), end: async () => link.close() }
    const handle = {
      holder,
      lease,
      origin,
      acquire: async () => ({ kind: 'acquired', use }),
      use: async () => use,
      mark: async () => {},
      keepUntilTtl: async () => {},
      checkTimeout() {},
      endsAt: () => Infinity,
      ...more,
    }
    return { handle, use, lines }
  }
  const enter = async (work, { sync, ...options }) => {
    const { handle, lines } = connect(options)
    const result = await work(handle, {
      words: [],
      signal: new AbortController().signal,
      sync: sync === null ? undefined : { git: false, ...sync },
      ...options,
    })
    return { ...result, said: [...lines, result.why ?? result.syncedBack?.why ?? ''].join('\n') }
  }
  /** The command stays after its script until `during` has ended, whose result is merged into the command's. */
  const run = (script, { during, ...options } = {}) => {
    const stdio = { stdin: new PassThrough(), stdout: new PassThrough(), stderr: new PassThrough() }
    const supervise = async ({ result }) => {
      await Promise.race([result, new Promise((resolve) => stdio.stdout.once('data', resolve))])
      const more = await Promise.resolve()
        .then(during)
        .finally(() => stdio.stdin.end())
      return { ...(await result), ...more }
    }
    return enter(runInBox, { ...options, words: ['sh', '-ec', `${script}\necho; read -r _ || :`], stdio, supervise })
  }
  /** The client leaves once the script has printed something, and the command continues. */
  const leave = (script, options = {}) => {
    const stdio = { stdin: null, stdout: new PassThrough(), stderr: new PassThrough() }
    const supervise = async (command) => {
      await new Promise((resolve) => stdio.stdout.once('data', resolve))
      command.abandon()
      return { ...(await command.result), ...interrupted }
    }
    return enter(runInBox, { ...options, words: ['sh', '-ec', script], stdio, supervise })
  }
  const removeJobLater = () => onTestFinished(() => removeJobFolders(lease.id))
  /** @returns also `read`, which waits for the command's end for up to so many seconds */
  const detach = async (script, options = {}) => {
    removeJobLater()
    const { said } = await enter(detachInBox, { ifRunning: 'fail', ...options, words: ['sh', '-ec', script] })
    const read = (waitSeconds) => {
      const { use } = connect({})
      return readDetached(use.connection, { signal: new AbortController().signal, waitSeconds }).finally(() => void use.end())
    }
    return { said, read }
  }
  /** The methods of a `Box` for files and commands. Its commands are scripts. */
  const library = () => {
    const { handle, use: inUse, lines } = connect({})
    const { connection } = inUse
    const use = {
      handle,
      context: handle.holder,
      connection,
      call: (_signal, _code, work) => work(new AbortController().signal),
      calls: 2,
      subfolder: '',
      variables: {},
      failedDownloads: new Map(),
      replacements: { prepare() {}, since: async () => false },
    }
    const [files, detached] = [filesOf(use), detachedOf(use)]
    onTestFinished(() => connection.close())
    return {
      ...files,
      ...detached,
      sync: (options) => files.sync(folder, options),
      syncBack: () => files.syncBack({ folder }),
      exec: (script) => exec(use, ['sh', '-ec', script]),
      startDetached(script, options) {
        removeJobLater()
        return detached.startDetached(['sh', '-ec', script], options)
      },
      lines,
      unsaved: () => unsavedDownloads(use),
    }
  }
  return {
    run,
    leave,
    detach,
    library,
    back: (script, options = {}) => run(script, { ...options, sync: { back: true, ...options.sync } }),
    fetch: (options = {}) => enter(syncBackOnly, options),
    unsaved: () => claims.unsavedResults(lease.id),
    addUnsaved: (result) => unsavedRecord(claims.privateFiles(lease.id).folder).add(result),
    backups: join(`${folder}.data`, 'replaced'),
  }
}

export const interrupted = { endedBy: 'interrupt', status: 130 }
