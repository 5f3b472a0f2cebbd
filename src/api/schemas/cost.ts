/** Prices and amounts of money. */
import { Type } from 'typebox'
import { currencyPattern, machineKinds } from '../../model/cost.ts'
import type { MachineKind } from '../../model/wire/index.ts'
import { closed, expected, oneOf, orNull, ownerName, text, textOrNull, whole } from './kinds.ts'

export const price = () => orNull(closed({ perHour: Type.Number(), currency: text(), source: oneOf(['cloud', 'table']) }))

export const money = {
  currency: text({ pattern: currencyPattern.source, [expected]: 'three capital letters, such as USD' }),
  amount: Type.Number({ minimum: 0 }),
}

export const sums = Type.Array(closed(money), { description: 'One sum for each currency.' })
export const total = { count: whole(), unknown: whole({ description: 'How many have no price.' }), perHour: sums }
export const machineKind = oneOf(Object.keys(machineKinds) as MachineKind[], {
  description:
    'Why a machine exists. `held`: a hold or freeze blocks its deletion. `deleting`: its deletion is unfinished for another reason.',
})

export const running = closed(
  {
    ...total,
    byKind: Type.Array(closed({ kind: machineKind, ...total }), { description: 'Only kinds that have machines.' }),
    byOwner: Type.Array(closed({ project: text(), owner: textOrNull(), ownerName: ownerName(), ...total }), {
      description: 'The 100 most expensive owners, as in usage.',
    }),
  },
  { description: 'Every machine that this installation created and that still exists.' },
)
