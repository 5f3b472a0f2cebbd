/** The command tree: names and summaries only, so that `--help` loads no command's file. */
import type { Entry } from './support/mount.ts'

/** Subcommands of `admin`. */
const administration: readonly Entry[] = [
  { name: 'instances', summary: 'List instances, or show one', direct: true, load: () => import('./instances.ts') },
  { name: 'removals', summary: 'List, inspect and resolve unfinished removals', direct: true, load: () => import('./removals.ts') },
  { name: 'claims', summary: "List, show or adopt this machine's lease claims", direct: true, load: () => import('./claims.ts') },
  { name: 'audit', summary: 'List audit records or verify their hash chain', direct: true, load: () => import('./audit.ts') },
  { name: 'config', summary: 'Show every setting and its source', load: () => import('./config.ts') },
  {
    name: 'installation',
    summary: 'Show the installation; adopt or fork a copied or restored database',
    direct: true,
    load: () => import('./installation.ts'),
  },
  { name: 'hosts', summary: 'Allocate, list or release Mac dedicated hosts', load: () => import('./hosts.ts') },
  { name: 'project', summary: 'Create, list, update or delete projects', load: () => import('./project.ts') },
  { name: 'token', summary: 'Create, list or revoke API tokens', load: () => import('./token.ts') },
  { name: 'simulate', summary: 'Change the simulated cloud and inject faults', load: () => import('./simulate.ts') },
]

/** By help heading, daily commands first. */
export const visible: Readonly<Record<string, readonly Entry[]>> = {
  'Leases:': [
    { name: 'run', summary: 'Run a command in a new box, then delete the box', direct: true, load: () => import('./run.ts') },
    { name: 'warmup', summary: 'Create a lease for later use', direct: true, load: () => import('./warmup.ts') },
    { name: 'ssh', summary: "Open a shell in a lease's box", direct: true, load: () => import('./ssh.ts') },
    { name: 'logs', summary: 'Print the output of a detached command', direct: true, load: () => import('./logs.ts') },
    { name: 'kill', summary: 'Stop a detached command, and keep its lease', direct: true, load: () => import('./kill.ts') },
    { name: 'cp', summary: 'Copy files into or out of a box', direct: true, load: () => import('./cp.ts') },
    { name: 'tunnel', summary: 'Forward ports of a box to this machine', direct: true, load: () => import('./tunnel.ts') },
    { name: 'list', aliases: ['ls'], summary: 'List leases', direct: true, load: () => import('./list.ts') },
    { name: 'status', summary: 'Show a lease, or the state of the coordinator', direct: true, load: () => import('./status.ts') },
    { name: 'heartbeat', summary: 'Renew a lease', direct: true, load: () => import('./heartbeat.ts') },
    { name: 'extend', summary: "Add time to a lease's TTL", direct: true, load: () => import('./extend.ts') },
    {
      name: 'stop',
      aliases: ['release', 'rm'],
      summary: 'Release a lease and delete its box',
      direct: true,
      load: () => import('./stop.ts'),
    },
  ],
  'Inspect:': [
    { name: 'dashboard', summary: 'Open the dashboard in a browser', load: () => import('./dashboard.ts') },
    {
      name: 'machines',
      summary: 'List running machines, their cost and what ends them',
      direct: true,
      load: () => import('./machines.ts'),
    },
    { name: 'explain', summary: 'Show whether a resource will be deleted, when and why', direct: true, load: () => import('./explain.ts') },
    { name: 'receipt', summary: 'Show the audit trail of a deletion', direct: true, load: () => import('./receipt.ts') },
    { name: 'usage', summary: 'Show machine hours and cost by project and owner', load: () => import('./usage.ts') },
    { name: 'events', summary: 'List or follow events', direct: true, load: () => import('./events.ts') },
  ],
  'Cleanup:': [
    { name: 'findings', summary: 'List orphans and problems that need review', direct: true, load: () => import('./findings.ts') },
    { name: 'sweep', summary: 'Scan backends for orphans now, or show past sweeps', load: () => import('./sweep.ts') },
    { name: 'plans', summary: 'List, show, approve or cancel deletion plans', load: () => import('./plans.ts') },
    { name: 'hold', summary: 'Protect resources from deletion', direct: true, load: () => import('./hold.ts') },
    {
      name: 'discard',
      summary: 'Delete a resource despite a keep label, flag or lost tag, or after a restore',
      direct: true,
      load: () => import('./discard.ts'),
    },
    { name: 'freeze', summary: 'Pause or resume all deletions', direct: true, load: () => import('./freeze.ts') },
    { name: 'cleanup', summary: 'Delete expired boxes in direct mode (no coordinator)', direct: true, load: () => import('./cleanup.ts') },
  ],
  'Swarm:': [{ name: 'swarm', summary: 'Deploy and prune Docker Swarm applications (GitOps)', load: () => import('./swarm/index.ts') }],
  'Operate:': [
    {
      name: 'init',
      summary: 'Write a configuration file, repository defaults, an agent skill or a timer',
      load: () => import('./init.ts'),
    },
    { name: 'serve', summary: 'Run the coordinator', load: () => import('./serve/command.ts') },
    { name: 'doctor', summary: 'Check this machine, the coordinator and its providers', load: () => import('./doctor.ts') },
    { name: 'backend', summary: 'Add, change, test or remove backends', direct: true, load: () => import('./backend.ts') },
    { name: 'notify', summary: 'List or test notification targets', load: () => import('./notify.ts') },
    { name: 'fleet', summary: 'Manage warm pools of boxes', load: () => import('./fleet.ts') },
    { name: 'runners', summary: 'Run GitHub Actions jobs in leased boxes (preview)', load: () => import('./runners.ts') },
    { name: 'backup', summary: 'Back up the SQLite database', load: () => import('./backup.ts') },
    { name: 'restore', summary: 'Restore the SQLite database from a backup', load: () => import('./restore.ts') },
    {
      name: 'admin',
      summary: 'Manage projects, tokens, removals, the audit log and the installation',
      children: administration,
      load: () => import('./admin.ts'),
    },
  ],
  'Other:': [
    { name: 'login', summary: 'Sign in to a coordinator', load: async () => ({ define: (await import('./login.ts')).login }) },
    { name: 'logout', summary: 'Sign out of the coordinator', load: async () => ({ define: (await import('./login.ts')).logout }) },
    {
      name: 'whoami',
      summary: 'Show the coordinator and identity in use',
      load: async () => ({ define: (await import('./login.ts')).whoami }),
    },
    { name: 'completion', summary: 'Print a completion script for bash, zsh or fish', direct: true, load: () => import('./completion.ts') },
    { name: 'version', summary: 'Print the version', load: () => import('./version.ts') },
  ],
}

/** Accepted, but left out of help and completion. */
export const hidden: readonly Entry[] = [
  { name: 'machine', summary: 'Alias: use "leasehold cleanup"', direct: true, load: () => import('./machine.ts') },
]
