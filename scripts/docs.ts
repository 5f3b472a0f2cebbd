/**
 * Writes the generated pages of `docs/reference/` from `src/model/` and the CLI's help, and the API's types from its schemas:
 * `node scripts/docs.ts`. With `--check` it writes nothing and fails when a file differs. `test/house/docs.test.ts` does the same check.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { repoSchema } from '../src/leasing/repo/keys.ts'
import { eventCodes, eventText, findingCodes, type EventCode, type EventPayload, type FindingCode } from '../src/model/codes.ts'
import { keyTrust } from '../src/model/settings/trust.ts'
import { environmentOf, resolveConfig, settingNames, shownValue, type SettingName, type Settings } from '../src/model/settings/config.ts'
import { errorCodes } from '../src/model/errors.ts'
import { rateVariables } from '../src/model/settings/rate.ts'
import { sweepVariables } from '../src/model/settings/sweep.ts'
import { commandReference } from './command-reference.ts'
import { format } from 'oxfmt'
import { configSchema } from './config-schema.ts'
import { samples } from './event-samples.ts'
import { wireTypes } from './wire-types.ts'
import { findingResolutions } from '../src/model/findings/resolution.ts'

/** What each setting is, in a sentence. */
const settings: Record<SettingName, { flag: string | null; text: string }> = {
  data: { flag: '--data', text: 'The data folder, created with mode 0700.' },
  host: { flag: '--host', text: 'The address that `serve` listens on.' },
  port: { flag: '--port', text: 'The port that `serve` listens on; 0 picks a free one.' },
  url: {
    flag: '--url',
    text: "The coordinator's URL, or `none` for direct mode. Default: the data folder's coordinator, if `admin.token` exists.",
  },
  token: {
    flag: null,
    text: 'The bearer token. Default: `admin.token`, for its own coordinator only. Secrets have no flag, because other users can read command lines.',
  },
  databaseUrl: { flag: null, text: 'A PostgreSQL URL (version 14 or newer). Default: SQLite in the data folder.' },
  adminTokenFile: {
    flag: null,
    text: 'A file with the first admin token (`lhx_` and at least 43 characters), read only while the database has no token. Default: `serve` generates `admin.token`.',
  },
  localBackend: { flag: null, text: 'Create the `process` backend `local` at the first start.' },
  backends: {
    flag: null,
    text: 'A mapping of names to [declared backends](../guide/operating.md#the-configuration-file); as JSON in the variable.',
  },
  fleets: {
    flag: null,
    text: 'A mapping of names to [declared warm pools](../guide/operating.md#the-configuration-file); as JSON in the variable.',
  },
  projects: {
    flag: null,
    text: 'A mapping of names to [declared projects](../guide/operating.md#the-configuration-file); as JSON in the variable.',
  },
  sweeps: {
    flag: null,
    text: 'The [mode, interval and grace period](#sweeps) of sweeps, and their [`policyLabels`](deletion.md#keep-labels) †; as JSON in the variable.',
  },
  logLevel: { flag: '--log-level', text: 'The minimum log level: trace, debug, info, warn, error or silent.' },
  eventsTtlSeconds: {
    flag: null,
    text: 'Event retention, in seconds or as a duration such as `30d`. With 0, events are only logged. Deletion events are always kept.',
  },
  retainLeasesDays: { flag: null, text: 'Days to keep ended leases, their instances and idempotency keys after deletion is verified.' },
  retainFindingsDays: { flag: null, text: 'Days to keep resolved findings.' },
  retainSweepsDays: {
    flag: null,
    text: "Days to keep sweep reports. Each backend's newest report, and reports that a removal was based on, are always kept.",
  },
  limitPerSweep: { flag: null, text: 'Maximum deletions per sweep without approval.' },
  limitSharePercent: {
    flag: null,
    text: "Maximum percentage of an account's managed groups per sweep without approval. One deletion is always allowed. Unless you set this, up to 10 orphans are exempt; prune is not.",
  },
  limitPerDay: { flag: null, text: 'Maximum deletions by sweeps per account in 24 hours without approval.' },
  maxLeasesPerProject: { flag: null, text: 'Maximum live leases per project.' },
  maxLeasesPerOwner: { flag: null, text: 'Maximum live leases per owner (token name) in a project.' },
  maxCreatesPerProject: { flag: null, text: 'Maximum concurrent creates per project.' },
  maxCreatesPerOwner: { flag: null, text: 'Maximum concurrent creates per owner in a project.' },
  leaseCheckSeconds: { flag: null, text: 'How often the machines of active leases are checked, in every sweep mode.' },
  autoCleanup: {
    flag: null,
    text: "In direct mode, how long a stopped Docker or `process` box [waits](direct.md) for its deletion, or `off`. Default: a week for a work tree's box, else an hour. A duration replaces both. `off` also stops the [watcher](direct.md) of cloud machines.",
  },
  synchronousFailover: {
    flag: null,
    text: 'PostgreSQL replicates synchronously: a failover that kept the last commit of a running coordinator does not stop deletions.',
  },
  fourEyes: { flag: null, text: 'Forbid approving your own plan.' },
  project: { flag: '--project', text: "The project for new leases. Default: the token's project, else `default`." },
  appsetFile: {
    flag: '--appset-file',
    text: 'The [app set](applications.md#app-set) file; must be readable at startup. Set at most one of `appsetFile`, `appsetDir` and `appsetRepo`.',
  },
  appsetDir: { flag: '--appset-dir', text: 'A folder to which another process publishes the app set.' },
  appsetRepo: {
    flag: '--appset-repo',
    text: "The app set's repository: an HTTPS URL without credentials, an SSH remote, or a path that starts with `/`, `./` or `../`.",
  },
  appsetRevision: { flag: '--appset-revision', text: 'A branch, tag or full commit id. Required with `appsetRepo`.' },
  appsetPath: { flag: '--appset-path', text: "The app set's path within `appsetDir` or `appsetRepo`. Default: `applications.yaml`." },
  appsetIntervalSeconds: {
    flag: '--appset-interval',
    text: 'How often to poll the app set, from 1 s to 1 day. Default: 3 minutes for a repository, otherwise 10 s.',
  },
  controllerId: {
    flag: '--controller-id',
    text: 'Identifies this controller; must be unique per Swarm. Up to 40 letters, digits, `.`, `_` and `-`, ending in a letter or digit.',
  },
  prune: { flag: '--prune', text: 'Delete the releases of applications that left the app set or moved to another Swarm.' },
  pruneVolumes: { flag: '--prune-volumes', text: 'Also delete their volumes. Requires `prune`.' },
  pruneGraceSeconds: {
    flag: '--prune-grace',
    text: 'The length of both prune grace periods (quarantine, then scaled to zero), from 1 s to 1 day.',
  },
  pruneVolumeGraceSeconds: {
    flag: '--prune-volume-grace',
    text: 'How long volumes and adopted secrets outlive their pruned release, from 0 to 365 days. Default: 7 days.',
  },
  controllerStack: {
    flag: null,
    text: "The controller's own stack, which is never pruned. Detected automatically unless its service sets `hostname` or uses host networking.",
  },
  providerPackages: {
    flag: null,
    text: 'A list of [packages that add providers](provider-contract.md). A `leasehold.yml` in the working directory may set it only if `--config` names that file.',
  },
  publicUrl: {
    flag: null,
    text: 'The address at which browsers reach the coordinator, such as that of a TLS proxy. Links to the dashboard use it.',
  },
  trustedProxies: {
    flag: null,
    text: 'A list of the IP addresses or CIDR blocks of your reverse proxies. Failed sign-ins are then limited by the client address in `X-Forwarded-For`.',
  },
  notifications: {
    flag: null,
    text: 'A mapping of names to [notification targets](coordinator.md#notifications); as JSON in the variable.',
  },
  oidc: { flag: null, text: 'A mapping of names to [OIDC issuers](../guide/oidc.md) for CI and sign-in; as JSON in the variable.' },
  runners: { flag: null, text: 'A mapping of names to [sets of GitHub Actions runners](../guide/runners.md); as JSON in the variable.' },
  abandon: {
    flag: '--abandon',
    text: 'Comma-separated ids or names of Swarms removed from `swarms` that still have releases. Needed for one start; audited.',
  },
  volumeJobImage: {
    flag: '--volume-job-image',
    text: 'A Node.js 22.3+ image for the job that [deletes volumes](prune.md#access-to-the-nodes) on other nodes. It gets the Docker socket, so pin it by digest.',
  },
  nodeEngines: {
    flag: '--node-engines',
    text: 'Docker Engines of nodes that the volume job cannot reach. Same format as `swarms`; the names appear only in logs.',
  },
  gitCredentials: {
    flag: '--git-credentials',
    text: 'A file of [repository credentials](../guide/swarm.md#go-into-production), read at startup.',
  },
  gitKnownHosts: { flag: '--git-known-hosts', text: 'A `known_hosts` file with the pinned keys of SSH remotes.' },
  sopsAgeKeyFile: {
    flag: '--sops-age-key-file',
    text: 'The age key that decrypts [SOPS files](../guide/swarm.md#configs-and-secrets).',
  },
  webhookSecretFile: {
    flag: '--webhook-secret-file',
    text: 'A file with the secret of the [push webhook](../guide/swarm.md#go-into-production). Without it the webhook is off.',
  },
  swarms: {
    flag: '--swarms',
    text: 'The [Swarms](#swarms) to deploy to. Default: `LEASEHOLD_DOCKER_HOST`, else `unix:///var/run/docker.sock`.',
  },
}

const head = (source: string): string => `<!-- Generated by \`node scripts/docs.ts\` from \`${source}\`. Do not edit this page. -->\n\n`
const cell = (text: string): string => text.replaceAll('|', '\\|')
const table = (titles: readonly string[], rows: readonly (readonly string[])[]): string =>
  [titles, titles.map(() => '---'), ...rows].map((row) => `| ${row.map(cell).join(' | ')} |\n`).join('')
const code = (text: string): string => `\`${text}\``

const errorsPage = (): string =>
  `${head('src/model/errors.ts')}# Errors

An API error is a JSON object with a stable \`error\` code, a readable \`message\`, and sometimes more fields. Match on the code; messages can change.

${table(
  ['Code', 'HTTP', 'Meaning'],
  Object.entries(errorCodes).map(([name, { status, text }]) => [code(name), String(status), text]),
)}
## Exit statuses

| Status | Meaning |
| --- | --- |
| 0 | Success |
| 1 | Any other failure, including a failed \`doctor\` check or a result from \`admin lease-audit --fail-on-live\` |
| 2 | Invalid usage or input (400, 413, 422), or a claim that is unusable or belongs to another repository |
| 3 | \`swarm status --check\`, \`swarm plan --check\` or \`runners --check\` failed |
| 4 | Not found or forbidden (403, 404) |
| 5 | A wait timed out |
| 7 | A removal failed or is blocked, or a sweep's listing failed |

\`leasehold run\` exits with its command's status: 126 if not executable, 127 if not found, 128 + n for signal n. Its own failures exit 125,
except those listed under 2.
`

const messages = <C extends EventCode>(name: C): string[] =>
  (samples[name] as readonly EventPayload<C>[]).map((payload) => eventText(name, payload))

const eventsPage = (): string =>
  `${head('src/model/codes.ts')}# Events and findings

An event is written in the same transaction as the change it reports. \`leasehold events\` prints the feed, oldest first; \`--target ID\`
filters it and \`--follow\` streams it. To resume without gaps, continue after the last \`seq\` you saw. The actor and targets are separate fields.

${table(
  ['Code', 'Level', 'Example', 'Payload'],
  (Object.keys(eventCodes) as EventCode[]).map((name) => [
    code(name),
    eventCodes[name].level,
    messages(name).join('<br>'),
    Object.keys(samples[name][0]).map(code).join(', '),
  ]),
)}
## Findings

A finding is one row per open problem. A repeated sighting increments \`timesSeen\`; a change emits \`finding.changed\`.
The deletion rules say [what to do about each](deletion.md#findings). A finding resolves itself only on a read that could have
shown its cause, so a failed listing resolves none.

${table(
  ['Code', 'Meaning', 'Resolves when'],
  Object.entries(findingCodes).map(([name, text]) => [code(name), text, findingResolutions[name as FindingCode].when]),
)}`

const defaults = (): Settings => {
  const result = resolveConfig({ flags: {}, environment: {}, file: null, home: '~', absolute: (path) => path })
  if (!result.ok) throw new Error(result.problem)
  return result.settings
}

const defaultOf = (name: SettingName): string => {
  const value = shownValue(name, defaults()[name].value)
  return value === null ? 'not set' : code(String(value))
}

const configurationPage = (): string =>
  `${head('src/model/settings/config.ts')}# Configuration

A flag overrides its environment variable, which overrides \`leasehold.yml\`. An empty variable counts as unset. \`leasehold admin config\`
shows each value and its source, and [\`leasehold init\`](../guide/operating.md#the-configuration-file) writes a commented file.

${table(
  ['Key', 'Variable', 'Flag', 'Default', 'Description'],
  settingNames.map((name) => [
    `${code(name)}${keyTrust[name] === 'approval' ? ' †' : ''}`,
    code(environmentOf(name)),
    settings[name].flag === null ? 'none' : code(settings[name].flag),
    defaultOf(name),
    settings[name].text,
  ]),
)}
\`data\` defaults to \`$XDG_STATE_HOME/leasehold\` if that variable is an absolute path.

## Configuration file

Leasehold reads the file that \`--config\` or \`LEASEHOLD_CONFIG\` names, else \`./leasehold.yml\`, else \`~/.config/leasehold/leasehold.yml\`.
The extension may also be \`.yaml\`. In the working directory's file, the keys marked † need
[approval](repository.md). An unknown key or invalid value exits 2, even if it is overridden.

| Value | Is read as |
| --- | --- |
| Empty | The default |
| Number | Decimal, with or without quotes |
| Boolean | \`true\`, \`yes\`, \`on\`, \`1\`, or \`false\`, \`no\`, \`off\`, \`0\`, in any letter case |
| Mode, type, role, provider, currency | In any letter case. Names are case-sensitive |
| Path | Relative to the file's folder, or in a flag or variable to the working directory. \`~/\` is your home folder |

These rules also apply inside mappings, including the \`config\` of a built-in provider.

## Swarms

\`swarms\` maps names to Docker addresses; \`""\` is the default Swarm. TCP needs TLS files.

\`\`\`yaml
swarms:
  "": unix:///var/run/docker.sock
  west: ssh://ops@west.example.org
  east:
    host: tcp://east.example.org:2376
    tlsCa: /etc/leasehold/east/ca.pem
    tlsCert: /etc/leasehold/east/cert.pem
    tlsKey: /etc/leasehold/east/key.pem
\`\`\`

In a flag or variable, use JSON or a list: \`unix:///var/run/docker.sock,west=ssh://ops@west.example.org\`.

## Sweeps

\`\`\`yaml
sweeps:
  mode: delete               # report, approve, delete or off
  interval: 1h
  grace: 2h
  providers:
    aws: { mode: report }
\`\`\`

A variable in the environment of \`serve\` overrides the matching key; \`<PROVIDER>\` is the provider's name in capitals. A provider's value then overrides
the general one, unless the general mode is \`off\`. \`leasehold status\` shows the values in effect.

${table(
  ['Variable', 'Default', 'Description'],
  sweepVariables(['<provider>']).map((one) => [code(one.name.replace('__PROVIDER__', '_<PROVIDER>_')), one.fallback, one.text]),
)}
\`serve\`, \`admin config\` and \`doctor\` warn about unknown \`LEASEHOLD_\` variables. If one resembles a deletion setting, \`serve\` exits 2.

## Rates

These environment variables set fixed [rate limits](coordinator.md#rates). Leasehold also backs off whenever a provider throttles.

${table(
  ['Variable', 'Default', 'Description'],
  rateVariables(['<provider>']).map((one) => [code(one.name.replace('__PROVIDER__', '_<PROVIDER>_')), one.fallback, one.text]),
)}
## Input limits

| Input | Size | Nesting |
| --- | --- | --- |
| App sets, release, values and Compose files, rendered templates, chart indexes | 4 MiB | 100 levels |
| \`leasehold.yml\`, \`.leasehold.yml\` | 256 KiB | 100 levels |
| \`.env\` files | 1 MiB, with a [smaller limit](transfer.md) for their variables | |
| API bodies, except push webhooks | 256 KiB, else status 413 | 100 levels, else status 400 |

A YAML file may have 500,000 tokens (about 80,000 lines), and 10,000 anchors and aliases. With aliases expanded, one application's files may have 500,000 values
and 32 million characters together. A service counts as 100 values and a port as 5, and a file counts each time that it is referenced. Variables may add 4 million characters to a file.

A lease or warm pool may have 32 labels, with 63 characters for a key and 256 for a value. A requested slug may have 100 characters, which are shortened to 41.
A reason may have 500, a token's name 63, and the name of a project, backend or warm pool 39.

YAML and \`.env\` files may be UTF-8, or UTF-16 with a byte order mark, and have LF, CRLF or CR line ends. Comments may be in Latin-1. A NUL character is an error,
and so is an undecodable byte or U+FFFD in a key or value. API bodies are UTF-8.

Outside Compose files, durations take \`ms\`, \`s\`, \`m\`, \`h\`, \`d\` and \`w\`, in any case or spelled out: \`1h30m\`, \`2H\`, \`30 min\`. \`1M\` is rejected as ambiguous.

## Other variables

| Variable | Purpose |
| --- | --- |
| \`XDG_CACHE_HOME\` | Parent of the code cache \`leasehold/compiled\`; default \`~/.cache\` |
| \`NO_COLOR\` | Disables colour |
| \`LEASEHOLD_NODE\` | The Node.js binary that \`bin/leasehold\` starts with in a checkout |
| \`LEASEHOLD_DOCKER_HOST\` | The default Engine for \`docker\` backends, and for applications if \`swarms\` is unset. For TCP, set the TLS files on the backend or in \`swarms\` |
| \`LEASEHOLD_PROCESS_MODE\` | The default \`mode\` for [\`process\` backends](providers.md) |

Commands in a box receive \`LEASEHOLD_LEASE_TOKEN\`, \`LEASEHOLD_LEASE_ID\`, and the tags \`LEASEHOLD_REF\`, \`LEASEHOLD_INSTALLATION\` and \`LEASEHOLD_ATTEMPT\`.
`

const commandsPage = `${head('src/cli')}${await commandReference()}`

/** `init --repo` copies it into repositories that check their formatting, so it has Prettier's default layout. */
const { code: repoSchemaText } = await format('schema.json', JSON.stringify(repoSchema(), null, 2), { printWidth: 80 })

/** The generated pages: path from the root of the checkout to text. */
export const pages = (): Record<string, string> => ({
  ...wireTypes,
  'docs/reference/commands.md': commandsPage,
  'docs/reference/errors.md': errorsPage(),
  'docs/reference/events.md': eventsPage(),
  'docs/reference/configuration.md': configurationPage(),
  'docs/reference/leasehold-repo.schema.json': repoSchemaText,
  'docs/reference/leasehold.schema.json': `${JSON.stringify(
    configSchema(defaults(), (name) => settings[name].text),
    null,
    2,
  )}\n`,
})

/** Which pages differ from what `read` answers for their path; null: there is no such file. */
export const stalePages = (read: (path: string) => string | null): string[] =>
  Object.entries(pages())
    .filter(([path, text]) => read(path) !== text)
    .map(([path]) => path)

export const flagOf = (name: SettingName): string | null => settings[name].flag

const root = join(import.meta.dirname, '..')

/** As it is on the disk; null where there is no such file. */
export const readPage = (path: string): string | null => (existsSync(join(root, path)) ? readFileSync(join(root, path), 'utf8') : null)

if (import.meta.main) {
  if (process.argv.includes('--check')) {
    for (const path of stalePages(readPage)) {
      process.stderr.write(`${path} is not up to date: run \`node scripts/docs.ts\`\n`)
      process.exitCode = 1
    }
  } else for (const [path, text] of Object.entries(pages())) writeFileSync(join(root, path), text)
}
