/** One computer with two repositories and a real Engine, with or without a coordinator. Only its time is simulated. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, realpathSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, onTestFinished } from 'vitest'
import { currentLabels } from '../../src/model/direct/guard-files.ts'
import { decideDirect } from '../../src/model/direct/table.ts'
import { openClaims } from '../../src/store/claims.ts'
import { executable, freePort, startCoordinator } from '../support/coordinator.ts'
import { ageLeases, seedData } from '../support/databases.ts'
import { cleaningEnds } from '../support/leftovers.ts'
import { removeFolder } from '../support/remove-folder.ts'
import { runWithStreams } from '../support/run-here.ts'
import { dockerAt, readEngine, untilStopped } from '../support/services/docker-command.ts'
import { isSharedEngine } from '../support/services/docker-suite.ts'
import { patience, until } from '../support/until.ts'
import { killProcessBoxes, skipProcessTime } from './process-boxes.ts'

export const modes = ['direct', 'coordinator']
export const slow = { timeout: 120_000 * patience }

/** `$1`: seconds to add to the guard's clock. Prints the labels. */
const skipTime = `cd /.leasehold-guard; { read -r word boot offset; echo $word $boot $((offset + $1)); cat; } < labels > later
  cat later; mv later labels`

/** Only the provider `docker` needs the Engine's `host` and `image`. `env` is the coordinator's. */
export const openComputer = async (mode, { host, image, provider = 'docker' }, env = {}) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-modes-')))
  for (const name of ['a', 'b']) mkdirSync(join(root, name, '.git'), { recursive: true })
  const environment = { PATH: process.env.PATH, HOME: root, LEASEHOLD_DATA: root }
  seedData(root, mode)
  const coordinator = mode === 'direct' ? null : await startCoordinator({ data: root, port: await freePort(), env })
  const docker = dockerAt(host)
  const sql = (text) => {
    if (/_(at|until|since) = \d/.test(text))
      throw new Error('a fixed time makes a test depend on the time of day: use a column of the record')
    const database = new DatabaseSync(join(root, coordinator ? '' : 'direct', 'leasehold.db'), { timeout: 10_000 })
    try {
      return database.prepare(text).all()
    } finally {
      database.close()
    }
  }

  /** What follows ` -- ` is a shell script. */
  const wordsOf = (line) => {
    const [words, script] = line.split(' -- ')
    return [...words.split(' '), ...(script ? ['--', 'sh', '-c', script] : [])]
  }
  const cli = async (line, from = 'a', variables = {}, ask?) => {
    if (line.startsWith('cleanup') && isSharedEngine(host)) throw new Error("cleanup would see other suites' boxes: use withOwnDocker")
    return runWithStreams(wordsOf(line), { environment: { ...environment, ...variables }, folder: join(root, from), home: root, ask })
  }
  const ok = async (line, ...more) => {
    const result = await cli(line, ...more)
    expect(result.status, `${line}: ${result.err}`).toBe(0)
    return result
  }
  const json = async (line, ...more) => JSON.parse((await ok(`${line} --json`, ...more)).out)
  const settings = host ? ` --host ${host} --image ${image} --set pull=never --set graceSeconds=0` : ''
  await json(`backend add boxes --provider ${provider} --default${settings}`)
  const label = [`leasehold.installation=${String(sql('select installation_id from installation')[0].installation_id)}`]
  const listed = async (path, all = 'false') => (host ? readEngine(host, path, { all, filters: JSON.stringify({ label }) }) : [])
  const running = () => listed('/containers/json')
  const containers = () => listed('/containers/json', 'true')
  const networks = () => listed('/networks')
  const volumes = async () => (await listed('/volumes')).Volumes ?? []
  const processBoxes = () =>
    (provider === 'process' ? sql("select facts from attempts where outcome = 'bound'") : []).map(({ facts }) => JSON.parse(facts))
  const wipe = async () => {
    await killProcessBoxes(processBoxes())
    for (const { Id } of await containers()) await docker('rm', '--force', Id)
    for (const [kind, list] of Object.entries({ network: networks, volume: volumes })) {
      const names = (await list()).map(({ Name }) => Name)
      if (names.length > 0) await docker(kind, 'rm', ...names)
    }
  }
  onTestFinished(async () => {
    await (coordinator ? coordinator.stop() : cleaningEnds(root))
    await wipe()
    removeFolder(root)
  })

  const passDirectly = async (ms) => {
    const [{ offset_ms: offset }] = sql(`update clock set offset_ms = offset_ms + ${ms} returning offset_ms`)
    await skipProcessTime(processBoxes(), ms, Date.now() + offset)
    for (const { Id: id } of (await running()).filter(({ Labels }) => !('leasehold.service' in Labels))) {
      const labels = currentLabels({}, `${await docker('exec', id, 'sh', '-c', skipTime, 'sh', String(ms / 1000))}\n`)
      if (decideDirect(labels, Date.now() + offset).action === 'skip') continue
      // The guard may have woken by itself.
      await docker('kill', '--signal', 'HUP', id).catch(() => {})
      await untilStopped(host, id)
    }
  }
  /** A jump of a coordinator's clock would count as downtime, so its leases are made older instead. */
  const passAtCoordinator = async (ms) => {
    sql(ageLeases(ms))
    const isDue = (lease) => lease.state === 'active' && Date.parse(lease.expiresAt) < Date.now() && lease.cleanup.state === 'none'
    await until(async () => !(await json('list')).some(isDue), 'the leases expire')
  }
  /** Waits for the deletions that continue without a command. */
  const settle = async () => {
    const isDeleting = () => sql("select 1 from removals where state not in ('gone', 'closed') and held_by is null").length > 0
    await (coordinator ? until(() => !isDeleting(), 'the deletions end') : cleaningEnds(root))
  }
  return {
    root,
    environment,
    host,
    coordinator,
    sql,
    wipe,
    volumes,
    docker,
    cli,
    ok,
    json,
    settle,
    claims: openClaims(root),
    /** `running`, `stopped`, or `remains` without a container. @param key `lease` if a new box may draw the slug of an expired one */
    boxes: async (key = 'slug') => {
      await settle()
      const slugs = async (list) => (await list()).flatMap(({ Labels }) => Labels[key] ?? [])
      const found = await Promise.all([volumes, networks, containers, running].map(slugs))
      return Object.fromEntries(['remains', 'remains', 'stopped', 'running'].flatMap((state, at) => found[at].map((slug) => [slug, state])))
    },
    pass: async (minutes) => {
      await settle()
      await (coordinator ? passAtCoordinator : passDirectly)(minutes * 60_000)
      await settle()
    },
    /** Stops this computer's containers as a reboot would, and leaves the others of a shared Engine. */
    reboot: async () => {
      const ids = (await running()).map(({ Id }) => Id)
      for (const id of ids) await docker('kill', id)
      for (const id of ids) await untilStopped(host, id)
    },
    /** Starts a `run` in a process of its own. Its command waits until `end`. */
    begin: async (flags, from = 'a') => {
      const child = spawn(executable, wordsOf(`run ${flags} -- echo begun; cat`), { cwd: join(root, from), env: environment })
      const [closed, err] = [once(child, 'close'), child.stderr.toArray()]
      onTestFinished(() => void child.kill('SIGKILL'))
      await Promise.race([once(child.stdout, 'data'), closed])
      const after = async (action) => {
        action()
        return { status: (await closed)[0], err: (await err).join('') }
      }
      return { wait: () => after(() => {}), end: () => after(() => child.stdin.end()), kill: () => after(() => child.kill('SIGKILL')) }
    },
    /** The text of a file in a box. */
    read: async (name, path) => {
      await ok(`cp ${name}:${path} copy`)
      return readFileSync(join(root, 'a/copy'), 'utf8')
    },
    /** Runs every command that the output suggests, in order. @returns their names */
    follow: async ({ out, err }, from = 'a', id = '') => {
      const lines = new Set([...(out + err).matchAll(/"leasehold ([^"]+)"/g)].map(([, line]) => line))
      const values = { PATH: 'result', COMMAND: 'true', DURATION: '1h', ID: id }
      for (const line of lines)
        await ok(
          line.replaceAll(/\b(PATH|COMMAND|DURATION|ID)\b/g, (word) => values[word]),
          from,
        )
      return [...lines].map((line) => line.split(' ')[0]).join(' ')
    },
  }
}
