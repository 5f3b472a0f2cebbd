/**
 * The installed `run --id ID --sync -- true` with a real coordinator, beside `git ls-files | rsync -az` and `ssh true`. Each side shares one
 * connection, which the first sync has to open. A real sshd is behind a relay with a 40 ms round trip and 20 Mbit/s. Needs rsync and the
 * npm registry.
 */
import { execFile } from 'node:child_process'
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { closeShared } from '../../src/lib/remote/shared-ssh.ts'
import { openClaims } from '../../src/store/claims.ts'
import { onSshd, openWorld } from '../library/world.ts'
import { cleanEnvironment, executable } from '../support/coordinator.ts'
import { installedProgram } from './commands.ts'
import { median, ratio, rounds, type BenchDatabase, type Row } from './shared.ts'

export const link = { delayMs: 20, bytesPerMs: 2500 }
const manyFiles = 50_000

export const sync = async (database: BenchDatabase): Promise<Row[]> => {
  if (database.name !== 'sqlite') return []
  const leasehold = installedProgram()
  const world = await openWorld('brokered', onSshd(link))
  const data = world.root
  const lease = await world.json('warmup')
  const own = openClaims(data).privateFiles(lease.id)
  const { port, user, folder } = JSON.parse(readFileSync(join(data, 'address.json'), 'utf8'))
  const hostKey = readFileSync(join(data, 'host.pub'), 'utf8').trim()
  writeFileSync(join(data, 'known'), `[127.0.0.1]:${port} ${hostKey}\n`)
  const settings = `HostName 127.0.0.1\nPort ${port}\nUser ${user}\nIdentityFile ${own.sshKey}\nUserKnownHostsFile ${data}/known`
  writeFileSync(join(data, 'config'), `${settings}\nControlMaster auto\nControlPath ${data}/shared\nControlPersist 600\n`)
  const [tree, ssh, copy] = [join(data, 'tree'), `ssh -F ${data}/config`, join(data, 'box-home/copy')]
  const PATH = `${dirname(process.execPath)}:${process.env['PATH']}`
  const env = cleanEnvironment({ PATH, LEASEHOLD_DATA: data })
  const timed = async (script: string, cwd = tree): Promise<number> => {
    const start = performance.now()
    await promisify(execFile)('sh', ['-ec', script], { cwd, env })
    return performance.now() - start
  }
  const ours = `${leasehold} run --id ${lease.id} --reclaim --sync -- true`
  const theirs = `git ls-files -z -co --exclude-standard | rsync -az --from0 --files-from=- -e '${ssh}' . box:${copy}; ${ssh} box true`
  const forget = (): void => [folder, copy, `${own.folder}/checkouts`].forEach((path) => rmSync(path, { recursive: true, force: true }))
  const startAfresh = async (): Promise<void> => {
    forget()
    closeShared(own.folder, 'exit')
    await timed(`[ ! -e ${data}/shared ] || ${ssh} -O exit box`)
    await sleep(500)
  }
  const compare = async (what: string, target: string, before: () => unknown, times = 3 * rounds): Promise<Row> => {
    const [ms, rsyncMs] = [[], []]
    // The first round fills the caches.
    for (let round = -1; round < times; round++) {
      await before()
      const [reference, measured] = [await timed(theirs), await timed(ours)]
      if (round < 0) continue
      rsyncMs.push(reference)
      ms.push(measured)
    }
    await timed(`diff -rq --no-dereference -x .leasehold-tree ${folder} ${copy}`)
    const figures = { ms: Math.round(median(ms)), rsyncMs: Math.round(median(rsyncMs)), ratioToRsync: ratio(ms, rsyncMs) }
    return { bench: 'sync', database: '-', what, target, figures }
  }
  /** Files of the last two seconds are read again, as git reads them. */
  const settle = (): Promise<void> => sleep(2000)
  try {
    await timed(`git clone -q ${join(executable, '../..')} ${tree}`, data)
    await settle()
    const first = await compare('login and first sync of this repository', '0.7', startAfresh)
    const edited = await compare('after one edited file', '0.65', () => appendFileSync(join(tree, 'README.md'), 'An edit.\n'))

    forget()
    await timed(`rm -rf ${tree}; git init -q ${tree}`, data)
    for (let n = 0; n < manyFiles; n++) {
      const file = join(tree, `packages/package-${n % 100}/src/module-${Math.floor(n / 100) % 25}/component-${n}.ts`)
      mkdirSync(dirname(file), { recursive: true })
      writeFileSync(file, `export const value = ${n}\n`)
    }
    await settle()
    await timed('git add .')
    const unchanged = await compare(`nothing changed, ${manyFiles} files`, '1.25 and 250 MB', () => {}, rounds)
    const report = `process.on('exit', () => require('fs').appendFileSync('${data}/rss', process.resourceUsage().maxRSS + '\\n'))`
    writeFileSync(join(data, 'rss.cjs'), report)
    await timed(`NODE_OPTIONS='--require ${data}/rss.cjs' ${ours}`)
    const kilobytes = readFileSync(join(data, 'rss'), 'utf8').trim().split('\n').map(Number)
    unchanged.figures['peakMb'] = Math.round(kilobytes.reduce((sum, one) => sum + one) / 1000)
    return [first, edited, unchanged]
  } finally {
    await world.close()
  }
}
