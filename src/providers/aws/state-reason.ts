/** What the `StateReason` of an instance means. */
import type { Instance } from '@aws-sdk/client-ec2'
import { redact } from '../../lib/redact.ts'
import type { BootFailure } from '../contract.ts'

const textOf = ({ StateReason: { Code = '', Message = '' } = {} }: Instance): string =>
  redact(Message.includes(Code) ? Message : [Code, Message].filter(Boolean).join(': ')).replace(/\.$/, '')

/** The reason, unless a user or the machine itself asked for the shutdown. */
export const endReasonOf = (instance: Instance): string | null =>
  /^(?:Server\.|Client\.(?!(?:User|Instance)Initiated))/.test(instance.StateReason?.Code ?? '') ? textOf(instance) : null

/** EC2 gives the time only in a text such as `User initiated (2026-01-31 18:00:00 GMT)`, and not for every cause. */
export const endTimeOf = ({ StateTransitionReason: text = '' }: Instance): number | null => {
  const [, day, time] = /\((\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d) (?:GMT|UTC)\)/.exec(text) ?? []
  return Date.parse(`${day}T${time}Z`) || null
}

const keyAdvice =
  'Check that the KMS key of the disk is enabled and that its key policy admits these credentials; set kmsKey to its ARN to add its statement to "leasehold backend policy"'

/** EC2 reports missing rights on a KMS key only as `Client.InternalError`. */
const meanings: readonly [RegExp, Omit<BootFailure, 'why'>, advice: string][] = [
  [/^Client\.(?:InternalError|.*KMS)/i, { retry: 'never' }, keyAdvice],
  [/^Client\.InvalidSnapshot/, { retry: 'never' }, 'Choose another image'],
  [/^Client\..*LimitExceeded/, { code: 'quota', retry: 'elsewhere' }, 'Request an increase in the Service Quotas console'],
  [/^Server\.(?:Insufficient|SpotInstance)/, { code: 'capacity', retry: 'elsewhere' }, 'Try another type or region'],
]

/** Null if EC2 gives no reason. */
export const bootFailureOf = (instance: Instance): BootFailure | null => {
  const why = textOf(instance)
  const [, meaning, advice] = meanings.find(([pattern]) => pattern.test(instance.StateReason?.Code ?? '')) ?? []
  return why === '' ? null : { why: advice ? `${why}. ${advice}` : why, ...meaning }
}
