/** Prices and amounts of money. */
import { Type } from 'typebox'
import { currencyPattern } from '../../model/cost.ts'
import { closed, expected, oneOf, orNull, text } from './kinds.ts'

export const price = () => orNull(closed({ perHour: Type.Number(), currency: text(), source: oneOf(['cloud', 'table']) }))

export const money = {
  currency: text({ pattern: currencyPattern.source, [expected]: 'three capital letters, such as USD' }),
  amount: Type.Number({ minimum: 0 }),
}
