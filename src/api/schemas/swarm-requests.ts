/** The parameters and bodies of requests about applications. */
import { Type } from 'typebox'
import { closed, expected, flag, may, oneOf, text, textOrNull } from './kinds.ts'
import { drifts, healths, syncs } from './swarm.ts'

const applicationName = () =>
  text({ pattern: '^[a-z0-9][a-z0-9._-]{0,62}$', [expected]: 'the name of an application: lower-case letters, digits, ".", "_" and "-"' })
export const byApplication = closed({ name: applicationName() })
export const applicationQuery = closed({
  swarm: may(text({ maxLength: 63, description: 'Filter by destination Swarm: its configured name or cluster id.' })),
  sync: may(oneOf(syncs)),
  health: may(oneOf(healths)),
  drift: may(oneOf(drifts)),
})
const hash = { pattern: '^[0-9a-f]{64}$', [expected]: 'the hash of a plan: 64 hex digits' }
export const applyBody = closed({
  approve: may(
    Type.Unsafe<string | null>({
      type: ['string', 'null'],
      ...hash,
      description: 'Apply only the plan with this hash. Missing or null: apply the plan that is current when the sync runs.',
    }),
  ),
  pull: may(flag({ description: 'Also update the services whose tag resolves to another digest. A failed lookup applies nothing.' })),
})
export const planBody = closed({
  application: may(textOrNull({ minLength: 1, maxLength: 63, description: 'Missing or null: all applications.' })),
})
const swarm = () => may(textOrNull({ maxLength: 63, description: 'The configured Swarm name. Missing or null: the default Swarm.' }))
export const reason = () => text({ minLength: 1, maxLength: 500, description: 'The reason, recorded in the audit log.' })
export const reclaimBody = closed({
  instance: text({ minLength: 1, maxLength: 100, description: 'The instance that currently owns the id, as shown in the status.' }),
  swarm: swarm(),
  reason: reason(),
})
export const adoptControllerBody = closed({
  from: text({ minLength: 1, maxLength: 40, description: 'The controller id whose releases are adopted.' }),
  original: oneOf(['stopped'], {
    description: 'Confirms that the other controller is no longer running. Two controllers would overwrite each other’s deployments.',
  }),
  swarm: swarm(),
  reason: reason(),
})

export const claimBody = closed({
  release: text({ minLength: 1, maxLength: 200, description: 'A release that the application declares.' }),
  fingerprint: text({ minLength: 64, maxLength: 64, description: 'The fingerprint of the revisions to claim, as shown in the status.' }),
  reason: reason(),
})
