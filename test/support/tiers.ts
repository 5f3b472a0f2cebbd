/** The three test tiers. The merge tier includes the quick one; the release tier has the tests that the merge tier leaves out. */
import { globSync, readFileSync } from 'node:fs'

export type Tier = 'quick' | 'merge' | 'release'

export const tierOf = ({ CI = '', LEASEHOLD_TEST_RELEASE = '' }): Tier => {
  const isSet = (value: string): boolean => !['', '0', 'false'].includes(value)
  if (isSet(LEASEHOLD_TEST_RELEASE)) return 'release'
  return isSet(CI) ? 'merge' : 'quick'
}

export const tier = tierOf(process.env)

/** Slow files that need no service. Suites that need one skip themselves in the quick tier. */
const notQuick = [
  'test/system/{backup,coordinator,direct-kill,install,kill,notifications,oidc,runners,soak}.test.ts',
  'test/action/{action,oidc}.test.ts',
  'test/cli/{aws,azure,gcp,hetzner}.test.ts',
  'test/cli/boxes/{parallel,process}.test.ts',
  'test/{conformance,guard}/process.test.ts',
  'test/house/{team,tour}.test.ts',
  'test/library/boxes.test.ts',
  'test/leasing/endings.test.ts',
  'test/keeping/{person,signs}.test.ts',
  'test/providers/{gcp/guard,process/crash}.test.ts',
  'test/prune/{apply/pairs,loop/adoption,sweep/dropped,sweep/gate,sweep/killed,sweep/removal,sweep/wanted,volumes/purge}.test.ts',
  'test/simulation/{engine/mutants,removals/workers}.test.ts',
  'test/store/{durability,opening}.test.ts',
]

const releaseOnly = [
  'test/chaos/chaos.test.ts',
  'test/system/{aws,azure,azure-delete,daytona,docker,gcp,hetzner,runners}-kill.test.ts',
  'test/system/{aws,azure,gcp,hetzner,runners}-guest.test.ts',
  'test/system/{aws-replicas,demo,direct-crowd,hosts,image,unattended}.test.ts',
  'test/house/run.test.ts',
  'test/prune/chart/real-swarm.test.ts',
  'test/compat/boxes.test.ts',
  'test/providers/docker/engines.test.ts',
  'test/prune/loop/real-adoption.test.ts',
  'test/action/ssh.test.ts',
  'test/prune/sweep/real-{rollout,swarm,wanted}.test.ts',
]

/** Files that run other or more tests in the release tier. */
const partlyRelease = [
  'test/system/{install,kubernetes,runners-real}.test.ts',
  'test/deploy/files.test.ts',
  'test/library/boxes.test.ts',
  'test/prune/apply/{advice,pairs}.test.ts',
  'test/leasing/endings.test.ts',
  'test/keeping/{person,signs}.test.ts',
  'test/{cli/boxes,conformance}/docker.test.ts',
  'test/providers/{cloud/user-data,gcp/fidelity}.test.ts',
  'test/simulation/engine/worlds.test.ts',
]

/** `eachStore` suites whose SQL or locking differs between the databases. */
const databaseSpecific = [
  /\btest\/(store|compat)\//,
  /\btest\/api\/(cost|dashboard-reads|events)\.test/,
  /\btest\/engine\/admin\/(bootstrap|doctor|reports)\.test/,
  /\btest\/engine\/(admission|age|beats|leases|pipeline|releases|replicas|restore|retention|reuse|seal|served|sweep)\.test/,
  /\btest\/prune\/controller\/session\.test/,
]

/** The tier in which the `eachStore` suites of a file run on PostgreSQL. */
export const postgresTier = (file: string): Tier => (databaseSpecific.some((pattern) => pattern.test(file)) ? 'merge' : 'release')

export const tierFiles = (root: string): { include: string[]; exclude: string[] } => {
  const all = ['test/**/*.test.ts', 'docs/examples/**/*.test.js']
  if (tier !== 'release') return { include: all, exclude: [...releaseOnly, ...(tier === 'quick' ? notQuick : [])] }
  const repeats = globSync(all, { cwd: root }).filter(
    (file) => postgresTier(file) === 'release' && readFileSync(`${root}/${file}`, 'utf8').includes('eachStore('),
  )
  return { include: [...releaseOnly, ...partlyRelease, ...repeats], exclude: [] }
}
