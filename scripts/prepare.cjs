/** The `prepare` and `prepack` hook: builds dist/ for `npm pack` and for an install from a git URL, installing the build tools if necessary. */
const { spawnSync } = require('node:child_process')
const path = require('node:path')

const root = path.dirname(__dirname)

const { env } = process
const isPacking = ['pack', 'publish'].includes(env.npm_command)
const isPrepack = env.npm_lifecycle_event === 'prepack'
const ownDependencies = !isPacking && !isPrepack && env.npm_config_local_prefix === root

// npm runs `prepare` next. pnpm installs a git URL's own dependencies, and then runs only `prepack`.
if (isPacking && isPrepack) process.exit(0)

// Given a git URL and --global, npm links its temporary clone into the global folder and then deletes the clone.
if (ownDependencies && env._PACOTE_NO_PREPARE_ && env.npm_config_global === 'true' && env.npm_config_install_links !== 'true') {
  console.error('leasehold: npm cannot install this git URL globally without --install-links. Add that flag, or install a tarball.')
  process.exit(1)
}

// npm also runs this hook after installing the checkout's own dependencies. A checkout runs its sources and needs no build,
// and setup.cjs may be the caller, in which case running it again would wait forever for its lock.
if (ownDependencies) process.exit(0)

// Output goes to stderr: callers of `npm pack` read the file name from stdout.
const { status } = spawnSync('node scripts/setup.cjs && npm run build', { cwd: root, shell: true, stdio: ['ignore', 2, 2] })
process.exit(status ?? 1)
