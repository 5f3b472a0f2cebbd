/** The JSON Schema of `leasehold.yml`, for editors. `scripts/docs.ts` writes it. */
import { largestFleet } from '../src/model/fleet/index.ts'
import { targetTypes } from '../src/model/notify/targets.ts'
import { oidcSchema } from '../src/model/oidc/schema.ts'
import { logLevels, settingNames, type SettingName, type Settings } from '../src/model/settings/config.ts'
import { declaredKey } from '../src/model/settings/declared.ts'
import { mostRunners } from '../src/model/settings/runners.ts'
import { sweepModes } from '../src/model/settings/sweep.ts'
import { providerNames } from '../src/providers/registry.ts'

type Schema = Record<string, unknown>

const text = (description: string): Schema => ({ type: 'string', description })
const names = (description: string): Schema => ({ type: ['array', 'string'], items: { type: 'string' }, description })
const entries = (key: RegExp, required: string[], properties: Record<string, Schema>): Schema => ({
  type: ['object', 'null'],
  propertyNames: { pattern: key.source },
  additionalProperties: { type: 'object', required, properties, additionalProperties: false },
})

const duration = (description: string): Schema => ({ type: ['string', 'number'], description })
const sweepPolicy = {
  mode: {
    enum: sweepModes,
    description: 'Whether orphans are reported, deleted after an approval or deleted automatically, or sweeps are off.',
  },
  interval: duration('How often each backend is swept, such as 15m.'),
  grace: duration('How long an orphan must stay unchanged before it is deleted.'),
}

const shapes: Partial<Record<SettingName, Schema>> = {
  logLevel: { enum: [...logLevels, null] },
  providerPackages: { type: ['array', 'string', 'null'], items: { type: 'string' } },
  swarms: { type: ['object', 'string', 'null'] },
  nodeEngines: { type: ['object', 'string', 'null'] },
  oidc: oidcSchema,
  backends: entries(declaredKey, ['provider'], {
    provider: { ...text('A built-in provider, or one from providerPackages.'), examples: providerNames },
    default: { type: 'boolean', description: "Use it for the project's leases that name no backend." },
    config: { type: 'object', description: 'The settings of the provider, as for "backend add --set".' },
  }),
  fleets: entries(declaredKey, ['size'], {
    size: { type: 'integer', minimum: 0, maximum: largestFleet, description: 'The number of ready boxes.' },
    backend: text("Default: the project's default backend."),
    ttl: { type: ['string', 'integer'], description: 'The lease TTL that each ready box must support, such as 2h.' },
    labels: { type: 'object', additionalProperties: { type: 'string' } },
    type: text('The machine type.'),
    image: text('The machine image.'),
    region: text("One of the backend's regions."),
    diskGB: { type: 'integer', minimum: 1 },
    spot: { type: 'boolean' },
    setup: text("A script that each box runs at boot, in place of the backend's. It must contain no secret."),
  }),
  runners: entries(declaredKey, ['github'], {
    github: text('The address of an enterprise, organisation or repository, also on GitHub Enterprise Server.'),
    app: {
      type: 'object',
      required: ['clientId', 'installationId', 'keyFile'],
      additionalProperties: false,
      properties: {
        clientId: { type: ['string', 'integer'] },
        installationId: { type: 'integer', minimum: 1 },
        keyFile: text("The file with the App's private key."),
      },
    },
    tokenEnv: text('The variable that holds a GitHub token, in place of app.'),
    tokenFile: text('The file that holds a GitHub token, in place of app.'),
    group: text('The runner group. Default: the default group.'),
    backend: text("Default: the project's default backend."),
    fleet: text('A warm pool, in place of backend.'),
    type: text('The machine type.'),
    image: text('The machine image.'),
    region: text("One of the backend's regions."),
    diskGB: { type: 'integer', minimum: 1 },
    spot: { type: 'boolean' },
    labels: { type: 'array', items: { type: 'string' }, description: "Labels for runs-on, besides the set's name." },
    env: {
      type: 'object',
      additionalProperties: { type: ['string', 'number', 'boolean'] },
      description: "Variables for the runner's installation, the runner and its jobs.",
    },
    prepare: { type: 'boolean', description: 'Install git, unzip and Docker in each box that lacks them.' },
    min: { type: 'integer', minimum: 0, maximum: mostRunners, default: 0, description: 'Idle runners to keep registered.' },
    max: { type: 'integer', minimum: 0, maximum: mostRunners, default: 10, description: 'The most runners at a time.' },
    jobTimeout: {
      type: ['string', 'integer'],
      default: '6h',
      description: "The longest job. A lease's TTL is 15 minutes more, or 1 hour with min.",
    },
    allowPublic: { type: 'boolean', description: 'Take jobs although public repositories can use the set.' },
    allowProcess: { type: 'boolean', description: "Allow process boxes, whose jobs can read this machine's files and credentials." },
  }),
  projects: {
    type: ['object', 'null'],
    propertyNames: { pattern: '^[a-z][a-z0-9-]{0,38}$' },
    additionalProperties: {
      type: ['object', 'null'],
      additionalProperties: false,
      dependencies: { monthlyCap: ['currency'] },
      properties: {
        monthlyCap: { type: 'number', minimum: 0, description: 'New leases are refused once the month has cost this much.' },
        currency: text('The currency of the cap, such as USD.'),
        maxTtl: duration('The longest TTL of a lease, such as 8h.'),
        allowRetain: { type: 'boolean', description: 'Whether boxes may outlive their lease.' },
      },
    },
  },
  sweeps: {
    type: ['object', 'null'],
    additionalProperties: false,
    properties: {
      ...sweepPolicy,
      providers: entries(/^[a-z]/, [], sweepPolicy),
      policyLabels: { ...names('Exact KEY=VALUE pairs that are no wish to keep an orphan.'), type: 'array' },
    },
  },
  notifications: entries(/^[a-z0-9][a-z0-9_-]{0,62}$/, ['type'], {
    type: { enum: targetTypes },
    url: text('The address, or the DSN for Sentry.'),
    urlEnv: text('The variable that holds the address.'),
    urlFile: text('The file that holds the address.'),
    secretEnv: text("The variable that holds a webhook's signing secret."),
    secretFile: text("The file that holds a webhook's signing secret."),
    events: names('Event codes, optionally ending in *.'),
    projects: names('Default: all projects.'),
  }),
}

const scalar = (name: SettingName, fallback: unknown): Schema => {
  if (typeof fallback === 'boolean') return { enum: [true, false, 'on', 'off', null] }
  if (name.endsWith('Seconds')) return { type: ['number', 'string', 'null'] }
  return { type: [typeof fallback === 'number' || name.startsWith('max') ? 'integer' : 'string', 'null'] }
}

export const configSchema = (defaults: Settings, describe: (name: SettingName) => string): Schema => ({
  $schema: 'http://json-schema.org/draft-07/schema#',
  title: 'leasehold.yml',
  type: ['object', 'null'],
  additionalProperties: false,
  properties: Object.fromEntries(
    settingNames.map((name) => {
      const { value } = defaults[name]
      const description = describe(name).replaceAll(/\[(.*?)\]\(.*?\)/g, '$1')
      return [name, { ...(shapes[name] ?? scalar(name, value)), description, ...(value === null ? {} : { default: value }) }]
    }),
  ),
})
