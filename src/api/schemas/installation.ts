/** The installation itself: which database it is, what stops its removals, and its keys. */
import { Type } from 'typebox'
import { closed, component, may, oneOf, ref, text, textOrNull, time, timeOrNull, whole } from './kinds.ts'

export const Stop = component(
  'Stop',
  { scope: text({ description: '`*`: all scopes.' }), code: oneOf(['elsewhere', 'rewound']), why: text(), since: time() },
  'No removal starts in this scope until an admin confirms which database is authoritative.',
)
export const Key = component(
  'Key',
  {
    id: text(),
    createdAt: time(),
    retiredAt: timeOrNull({ description: 'Since then it only verifies existing tags. Null for the current key.' }),
  },
  'A tag signing key; its secret is never shown. A retired key signs no new tags but still verifies existing ones.',
)
export const Installation = component(
  'Installation',
  {
    installation: text(),
    epoch: whole({ description: 'Incremented at each start and adoption.' }),
    createdAt: time(),
    adoptedAt: timeOrNull(),
    former: Type.Array(text(), { description: 'Ids that this database had before it was forked.' }),
    heldSince: timeOrNull({
      description: 'Resources created before this time belong to a former installation. Null if it was never forked.',
    }),
    place: textOrNull({ description: "The database's last accepted location; null if no start has recorded one yet." }),
    found: text({ description: 'The current location of the database.' }),
    stops: Type.Array(ref(Stop)),
    keys: Type.Array(ref(Key)),
    warning: may(
      text({
        description:
          'Set by an adoption that deletes or holds machines or finds newer ones, and by a fork that leaves boxes which the original database may not know.',
      }),
    ),
  },
  'The installation identity and location of this database.',
)
export const installationComponents = [Stop, Key, Installation]

const reason = () => text({ minLength: 1, maxLength: 500, description: 'The reason, recorded in the audit log.' })
export const reasonBody = closed({ reason: reason() })
export const adoptBody = closed({
  reason: reason(),
  original: may(
    oneOf(['stopped'], {
      description:
        'Required to adopt. Confirms that no coordinator is running on the other database: two coordinators with one identity can delete each other’s resources.',
    }),
  ),
})
export const forkBody = closed({
  reason: reason(),
  when: may(oneOf(['stopped', 'always'], { description: 'Missing or `stopped`: allowed only while removals are stopped.' })),
})
