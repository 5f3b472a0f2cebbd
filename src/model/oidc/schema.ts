/** The JSON Schema of the setting `oidc`, for editors. `parseIssuers` takes its keys from here and also checks what a rule pins. */
import { roles } from '../wire/index.ts'

const text = (description: string) => ({ type: 'string', minLength: 1, description })
const scalar = { type: ['string', 'integer', 'boolean'] }

const rule = {
  type: 'object',
  additionalProperties: false,
  required: ['claims', 'project'],
  properties: {
    claims: {
      type: 'object',
      description:
        'Claims that must all match. A list matches any of its values, and * matches any text. One claim must pin the identity: repository_id or repository_owner_id (github); project_id or namespace_id (gitlab); sub, groups, roles, email, hd, oid or tid (dashboard).',
      minProperties: 1,
      additionalProperties: { anyOf: [scalar, { type: 'array', items: scalar, minItems: 1 }] },
    },
    project: { ...text('The project that the rule grants, or "*" for all projects.'), pattern: '^(\\*|[a-z0-9][a-z0-9_-]*)$' },
    role: { enum: [...roles], default: 'user', description: 'The role that the rule grants.' },
    isolate: {
      enum: ['repository', 'run'],
      default: 'repository',
      description: "CI only: which jobs may renew, extend and release a job's leases.",
    },
    audience: text("CI only: the token's required aud claim. Default: the audience of the issuer."),
  },
}

export const oidcSchema = {
  type: 'object',
  description: 'OpenID Connect issuers for CI jobs and for dashboard sign-in. The name of an issuer prefixes the names of its identities.',
  propertyNames: { pattern: '^(?!(?:lease|system)$)[a-z][a-z0-9-]{0,29}$' },
  additionalProperties: {
    type: 'object',
    additionalProperties: false,
    required: ['type', 'rules'],
    properties: {
      type: {
        enum: ['github', 'gitlab', 'dashboard'],
        description: 'github and gitlab accept tokens of CI jobs; dashboard signs people in.',
      },
      issuer: text('The issuer URL, exactly as in the iss claim. Default for CI: that of github.com or gitlab.com.'),
      audience: text("CI only: the token's required aud claim. Default: publicUrl."),
      clientId: text('Dashboard only, required: the client id. Register publicUrl with a trailing slash as its redirect URI.'),
      clientSecretEnv: { ...text('Dashboard only: the environment variable with the client secret.'), pattern: '^[A-Z_][A-Z0-9_]*$' },
      clientSecretFile: text('Dashboard only: the file with the client secret.'),
      scopes: {
        type: 'array',
        items: { type: 'string', pattern: '^\\S+$' },
        description: 'Dashboard only: scopes to request besides openid and email, such as groups.',
      },
      label: text('Dashboard only: the button reads "Sign in with LABEL". Default: the name of the issuer.'),
      rules: { type: 'array', items: rule, description: 'The first matching rule applies. An identity that matches none gets no access.' },
    },
  },
}
