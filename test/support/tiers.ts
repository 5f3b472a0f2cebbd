/** The three test tiers. Each runs everything that the one before it runs. */
export type Tier = 'quick' | 'merge' | 'release'

export const tierOf = ({ CI = '', LEASEHOLD_TEST_RELEASE = '' }): Tier => {
  const isSet = (value: string): boolean => !['', '0', 'false'].includes(value)
  if (isSet(LEASEHOLD_TEST_RELEASE)) return 'release'
  return isSet(CI) ? 'merge' : 'quick'
}

export const tier = tierOf(process.env)

/** Files that the quick tier leaves out. Suites that need a service skip themselves there. */
const fromMerge = [
  'test/system/{backup,demo,direct-crowd,direct-kill,install,kill,notifications,oidc,soak,unattended}.test.ts',
  'test/action/{action,oidc}.test.ts',
]

const fromRelease = [
  'test/chaos/chaos.test.ts',
  'test/system/{aws,azure,azure-delete,daytona,docker,gcp,hetzner}-kill.test.ts',
  'test/system/{aws,azure,gcp,hetzner}-guest.test.ts',
  'test/system/{hosts,image}.test.ts',
  'test/action/ssh.test.ts',
  'test/prune/sweep/real-swarm.test.ts',
]

export const excludedFiles = { quick: [...fromMerge, ...fromRelease], merge: fromRelease, release: [] }[tier]

/** `eachStore` suites whose SQL or locking differs between the databases. The merge tier repeats only these on PostgreSQL. */
const databaseSpecific = [
  /\/test\/(store|compat)\//,
  /\/test\/api\/(cost|dashboard-reads|events|leases)\.test/,
  /\/test\/engine\/admin\/(bootstrap|doctor|reports)\.test/,
  /\/test\/engine\/(admission|age|beats|leases|pipeline|releases|replicas|restore|retention|seal|served|sweep)\.test/,
  /\/test\/prune\/controller\/session\.test/,
]

export const repeatsOnPostgres = (file: string): boolean => tier === 'release' || databaseSpecific.some((pattern) => pattern.test(file))
