/** A receipt as text: a short answer, or the full audit trail. Times are the coordinator's, as recorded. */
import { counted } from '../../lib/counted.ts'
import { advice, step, stepLine, type Step } from '../../model/explain/next-step.ts'
import { responseText } from '../../model/removal/state.ts'
import type {
  ReceiptCallView,
  ReceiptDiscardView,
  ReceiptFoundView,
  ReceiptRecordView,
  ReceiptRemovalView,
  ReceiptView,
} from '../../model/wire/audit.ts'
import type { Cli } from '../support/cli.ts'
import { labelled, printable, readableTimes } from './text.ts'
import { resultText } from '../../model/status/removal.ts'

const indented = (lines: readonly string[], by = '  '): string[] => lines.map((line) => `${by}${line}`)

const sealText = (record: ReceiptRecordView): string => {
  switch (record.chain) {
    case 'unsealed':
      return `(audit record ${record.id}, not yet in the hash chain)`
    case 'verified':
      return `(audit record ${record.seq}, hash ${record.hash?.slice(0, 16)}… verified)`
    case 'cut':
      return `(audit record ${record.seq}, ${record.id}: PREVIOUS RECORD MISSING)`
    case 'broken':
      return `(audit record ${record.seq}, ${record.id}: HASH MISMATCH)`
  }
}

/** The sweep's outcome as recorded. Starting a removal by itself makes a sweep unsettled. */
const sweepText = (outcome: string | null): string =>
  outcome === null ? 'no outcome' : outcome === 'unsettled' ? 'unsettled (a follow-up sweep was needed, as after any removal)' : outcome

const foundLines = (found: ReceiptFoundView): string[] => [
  `found by ${found.sweepID === '' ? 'prune' : `sweep ${found.sweepID}`}, listed at ${found.listedAt}`,
  ...indented([
    `verdict: ${found.reason}: ${found.reasonText}`,
    `finding ${found.findingID ?? 'not recorded'}: seen ${found.timesSeen} times unchanged, from ${found.firstSeenAt} to ${found.lastSeenAt}`,
    `fingerprint: ${found.fingerprint}`,
    ...(found.sweepID === ''
      ? []
      : [
          `coverage: ${found.coverage.map((cell) => `${cell.location}/${cell.kind} ${cell.state} (${cell.resources})`).join(', ') || 'not recorded'}`,
          found.certificate === null
            ? 'sweep report: no longer retained'
            : `sweep report: ${sweepText(found.certificate.outcome)}, inventory check ${found.certificate.guard ?? 'unknown'}`,
        ]),
    found.planID === null
      ? 'plan: none'
      : `plan: ${found.planID}${found.planSize === null ? '' : ` (${counted(found.planSize, 'group')} started)`}`,
    ...(found.planApproval === null
      ? []
      : [
          `approved by ${found.planApproval.approvedBy} at ${found.planApproval.approvedAt}: ${found.planApproval.reason ?? 'no reason given'}; plan created by ${found.planApproval.madeByName ?? found.planApproval.madeBy}`,
        ]),
    ...found.proofs.map((proof) => `ownership: ${proof.resource}: ${proof.text} (${proof.attemptID})`),
    ...found.facts.map((fact) => `fact: ${fact.fact} (${fact.source}${fact.at === null ? '' : `, ${fact.at}`})`),
  ]),
]

const readText = (call: ReceiptCallView): string => {
  const tags = call.readTags
  const said =
    tags === null ? '' : `, tags ref ${tags.ref ?? 'none'}, installation ${tags.installation ?? 'none'}, attempt ${tags.attempt ?? 'none'}`
  return `state before the call: ${call.readState ?? 'not recorded'}${said}`
}

const groundLines = (ground: ReceiptCallView['earlierGround']): string[] =>
  ground === null
    ? []
    : [`based on an earlier request by ${ground.orderedBy}: ${ground.cause}`, ...(ground.found === null ? [] : foundLines(ground.found))]

const callLines = (call: ReceiptCallView, number: number): string[] => {
  const { resource, answer } = call
  const id = answer?.requestID === null || answer === null ? '' : `, request ${answer.requestID}`
  return [
    `call ${number}: ${resource.kind} ${resource.nativeID} in ${resource.location}, identity ${resource.immutableID}`,
    ...indented([
      `${call.at}  Recorded intent to delete, fence ${call.fence ?? 'not recorded'} ${sealText(call.intent)}`,
      ...groundLines(call.earlierGround),
      readText(call),
      answer === null
        ? 'no provider response was recorded'
        : `${answer.at}  ${responseText(answer)}${answer.detail === null ? '' : `: ${answer.detail}`}${id} ${sealText(answer.record)}`,
    ]),
  ]
}

const reasonText = ({ cause, causeText }: ReceiptRemovalView): string => `${causeText} [${cause}]`.trim()

const removalLines = (one: ReceiptRemovalView): string[] => [
  `removal ${one.removalID}: ${one.summary}`,
  ...indented([
    ...(one.instanceID === ''
      ? [`release ${one.name} (uid ${one.ref}), on the Swarm ${one.location}`]
      : [
          `of ${one.name} (${one.instanceID}, ref ${one.ref})${one.leaseID === null ? '' : `, lease ${one.leaseID}`}, attempt ${one.attemptNumber ?? 'unknown'} (${one.attemptID})`,
          `at ${one.project}/${one.backend} (${one.provider}), account ${one.scope}, ${one.location}`,
        ]),
    `requested ${one.orderedAt} by ${one.orderedBy ?? 'an unrecorded actor'}: ${reasonText(one)}`,
    ...(one.reason === undefined ? [] : [`reason given: ${one.reason}`]),
    ...(one.leaseOwner === undefined ? [] : [`lease owner: ${one.leaseOwner}`]),
    ...(one.resources.length === 0 ? ['no resource was ever recorded'] : []),
    ...one.resources.map(
      (resource) => `resource: ${resource.kind} ${resource.nativeID} in ${resource.location}, identity ${resource.immutableID}`,
    ),
    ...(one.found === null ? [] : foundLines(one.found)),
    ...(one.calls.length === 0
      ? [one.verdict === 'unknown' ? 'no provider call is recorded' : 'no provider call was made']
      : one.calls.flatMap((call, i) => callLines(call, i + 1))),
    ...one.proofs.map(
      (proof) =>
        `${proof.at}  Verified absence of ${proof.resource.kind} ${proof.resource.nativeID}: ${proof.proof} ${sealText(proof.record)}`,
    ),
    ...one.absences.map((point) => `unconfirmed: ${point}`),
    ...(one.volumesLeft ?? []).map((point) => `left: ${point}`),
    ...one.missing.map((point) => `MISSING: ${point}`),
    ...one.open.map((point) => `note: ${point}`),
  ]),
]

const discardText = ({ at, by, reason }: ReceiptDiscardView): string => `${at} by ${by}: ${reason}`

/** The full audit trail. */
export const receiptText = (receipt: ReceiptView): string[] => [
  // A single removal's own line already says this.
  receipt.removals.length === 1 ? receipt.subject : `${receipt.subject}: ${receipt.summary}`,
  ...(receipt.discards ?? []).map((one) => `discarded ${discardText(one)} ${sealText(one.record)}`),
  ...receipt.removals.flatMap((one) => ['', ...removalLines(one)]),
]

const mostShown = 4

const firstFew = (lines: readonly string[]): readonly string[] =>
  lines.length > mostShown ? [...lines.slice(0, mostShown - 1), `and ${lines.length - mostShown + 1} more`] : lines

const removalFields = (one: ReceiptRemovalView): [string, string][] => {
  const approval = one.found?.planApproval
  const wasCalled = (resource: ReceiptRemovalView['resources'][number]): boolean =>
    one.calls.some((call) => call.resource.immutableID === resource.immutableID)
  const remark = (resource: ReceiptRemovalView['resources'][number]): string => {
    if (one.calls.length === 0 || wasCalled(resource)) return ''
    const isGone = one.state === 'gone' || one.proofs.some((proof) => proof.resource.immutableID === resource.immutableID)
    return isGone ? ' (no separate delete request)' : ' (not deleted yet)'
  }
  const resources = one.resources.map((resource) => `${resource.kind} ${resource.nativeID} in ${resource.location}${remark(resource)}`)
  return [
    ['Result:', `${resultText(one)}${one.goneAt === null || one.verdict === 'unknown' ? '' : ` Verified at ${one.goneAt}.`}`],
    ...labelled('Hidden:', one.verdict === 'hidden' ? one.proofs.map(({ proof }) => proof) : []),
    ...labelled('Ended:', one.endedBefore === undefined ? [] : [one.endedBefore]),
    ...labelled('Resources:', firstFew(resources)),
    ...labelled('Unconfirmed:', one.absences),
    ...labelled('Left:', one.volumesLeft ?? []),
    ['Reason:', reasonText(one)],
    ...labelled('Reason given:', one.reason === undefined ? [] : [one.reason]),
    ...labelled('Owner:', one.leaseOwner === undefined ? [] : [one.leaseOwner]),
    ['Requested:', `${one.orderedAt} by ${one.orderedBy ?? 'an unrecorded actor'} (removal ${one.removalID})`],
    ...labelled('Approved:', approval ? [`${approval.approvedAt} by ${approval.approvedBy}: ${approval.reason ?? 'no reason given'}`] : []),
    ...labelled('Notes:', firstFew([...one.missing, ...one.open])),
  ]
}

const nextStep = ({ key, whole, removals: [newest] }: ReceiptView): Step => {
  if (!whole) return step('admin audit verify', 'find where the audit log was altered')
  if (newest?.state === 'gone' && newest.volumesLeft?.length)
    return advice('When the data of a volume under "Left" is no longer needed, run "docker volume rm" on its node.')
  if (newest?.state === 'gone') return advice('No action is needed.')
  return step(`${newest?.instanceID === '' ? 'swarm ' : ''}explain ${newest?.removalID ?? key}`, 'show whether and when it will be deleted')
}

/** The result, reason and next step of the newest removal. */
export const shortReceiptText = (cli: Pick<Cli, 'fields'>, receipt: ReceiptView): string => {
  const [newest, ...older] = receipt.removals
  const fields: [string, string][] = [
    ...labelled('Audit log:', receipt.whole ? [] : ['FAILED VERIFICATION: records are missing or were changed']),
    ...labelled(
      newest ? 'Summary:' : 'Result:',
      newest && older.length === 0 && receipt.summary === newest.summary ? [] : [receipt.summary],
    ),
    ...(newest ? removalFields(newest) : []),
    ...labelled('Discarded:', (receipt.discards ?? []).map(discardText)),
    ['Next:', stepLine(nextStep(receipt))],
    ...labelled('Evidence:', newest ? [`leasehold receipt ${receipt.key} --verbose`] : []),
  ]
  const subject = `${receipt.subject}${older.length > 0 ? ' (details of the newest removal)' : ''}`
  return `${printable(subject)}\n${cli.fields(fields.map(([label, text]) => [label, readableTimes(text, Date.parse(receipt.at))]))}`
}
