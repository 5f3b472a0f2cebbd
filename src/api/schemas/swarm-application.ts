/** The rollout, chart source and sync policy of an application. */
import { Type } from 'typebox'
import { roles } from '../../model/swarm/stored.ts'
import { rolloutStates } from '../../swarm/model/rollout/types.ts'
import { component, flag, may, oneOf, text, textOrNull, timeOrNull, whole } from './kinds.ts'

const rolloutState = () => ({
  state: oneOf(rolloutStates),
  why: textOrNull({ description: 'Why it has not worked; null: it has.' }),
  steadyAt: timeOrNull(),
})
export const Rollout = component(
  'Rollout',
  {
    ...rolloutState(),
    workedAt: timeOrNull(),
    services: Type.Array(
      Type.Object({
        release: text(),
        service: text(),
        ...rolloutState(),
        role: may(oneOf(roles)),
        blocksVolumes: may(flag({ description: 'It may be an unfinished migration, so prune deletes no volume.' })),
        image: may(textOrNull({ description: 'Of the live service, at the last check. Null: it is not deployed, or could not be read.' })),
        replicas: may(
          Type.Union([Type.Object({ running: whole(), desired: Type.Union([whole(), Type.Null()]) }), Type.Null()], {
            description: 'Its tasks at the last check. `desired` is null for a global service or a job.',
          }),
        ),
      }),
    ),
  },
  'Whether the commit has worked: every declared service has run its spec for the grace period without a failure, or has completed.',
)

export const chartSource = Type.Object({
  release: text(),
  path: textOrNull(),
  ref: textOrNull(),
  version: textOrNull(),
  repositories: Type.Array(Type.Object({ name: text(), url: text() })),
  values: Type.Array(text()),
  adopt: flag(),
})

export const policy = Type.Object({
  automated: flag(),
  intervalSeconds: Type.Number(),
  wait: flag(),
  timeoutSeconds: Type.Number(),
  historyMax: whole(),
  prune: flag(),
  pruneVolumes: flag(),
  pruneResources: flag(),
  pruneFirst: flag(),
  disposable: Type.Optional(flag()),
})
