/** What operators and administrators ask for. */
import { Machine } from './leases.ts'
import { roles } from '../../model/wire/index.ts'
import { largestFleet, longestFleetTtlSeconds } from '../../model/fleet/index.ts'
import {
  anythingOrNull,
  closed,
  expected,
  flagOrNull,
  may,
  nonFiniteIsNull,
  numberOrNull,
  oneOf,
  text,
  textOrNull,
  textsOrNull,
  whole,
  wholeOrNull,
} from './kinds.ts'
import { targetTypes } from './views.ts'

const name = { pattern: '^[a-z][a-z0-9-]{0,38}$', [expected]: 'at most 39 characters of a-z, 0-9 and -, starting with a letter' }
const projectName = () => may(textOrNull({ minLength: 1, maxLength: 100 }))
const reason = () => text({ minLength: 1, maxLength: 500, description: 'The reason, shown wherever this blocks an action.' })
const tenYears = 315_360_000

export const tokenBody = closed({
  name: text({ minLength: 1, maxLength: 63, description: 'The owner of leases created with this token.' }),
  role: oneOf(roles),
  project: may(
    textOrNull({
      minLength: 1,
      maxLength: 100,
      description:
        "`*`: all projects, which needs a global admin. Null: all projects of the admin's token. Missing: like null, but a global admin's `user` token gets `default`.",
    }),
  ),
  expiresInSeconds: may(wholeOrNull({ minimum: 1, maximum: 316_224_000, description: 'Missing or null: valid until revoked.' })),
})
export const projectBody = closed({ name: text(name) })
export const backendBody = closed({
  name: text(name),
  project: projectName(),
  provider: text({ minLength: 1, maxLength: 100 }),
  config: may(anythingOrNull()),
  isDefault: may(flagOrNull({ description: "Default: true for a project's first backend." })),
})
export const backendChangeBody = closed({ config: may(anythingOrNull()), isDefault: may(flagOrNull()), newAccount: may(flagOrNull()) })
export const fleetBody = closed({
  name: text(name),
  project: projectName(),
  backend: may(textOrNull({ minLength: 1, maxLength: 100, description: "Default: the project's default backend." })),
  size: whole({ minimum: 0, maximum: largestFleet, description: 'The desired number of ready boxes.' }),
  ttlSeconds: may(
    numberOrNull({
      description: `The lease TTL that each ready box must still support; default 5400, capped at ${longestFleetTtlSeconds} with a warning.`,
      [expected]: 'a number of seconds, or null for the default',
      [nonFiniteIsNull]: true,
    }),
  ),
  labels: may(textsOrNull({ description: 'Labels for the boxes. Leases have their own labels.' })),
  machine: may(Machine),
  setup: may(textOrNull({ description: "A script that each box runs at boot, in place of the backend's. It must contain no secret." })),
})
export const fleetChangeBody = closed({
  size: may(wholeOrNull({ minimum: 0, maximum: largestFleet })),
  paused: may(
    flagOrNull({ description: 'true: stop creating and replacing boxes; false: resume, also after the churn breaker has tripped.' }),
  ),
})
export const holdBody = closed({
  targetType: oneOf(targetTypes),
  targetID: text({
    minLength: 1,
    maxLength: 500,
    description: 'A lease by id or slug, an instance by id or ref, a project, a scope, a resource as provider/location/native-id.',
  }),
  reason: reason(),
  durationSeconds: may(wholeOrNull({ minimum: 1, maximum: tenYears, description: 'Missing or null: the hold lasts until removed.' })),
})
export const freezeBody = closed({
  scope: may(textOrNull({ minLength: 1, maxLength: 500, description: 'Missing or `*`: all scopes.' })),
  reason: reason(),
})
export const unfreezeBody = closed({ reason: may(textOrNull({ maxLength: 500, description: 'Recorded in the audit log.' })) })

export const byId = closed({ id: text({ minLength: 1 }) })
export const byName = closed({ name: text({ minLength: 1 }) })
export const byScope = closed({ scope: text({ minLength: 1, description: 'A scope, or `*`.' }) })
export const ofProject = closed({ project: may(text({ minLength: 1, description: 'Filter by project.' })) })
export const waitSeconds = may(
  whole({ minimum: 0, maximum: 50, default: 0, description: 'Long poll: seconds to wait for the first event.' }),
)
