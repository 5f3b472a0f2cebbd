/** Withdraws the promises of a forecast that a fresh read contradicts: the machine has ended, its backstop cannot fire, or a read is refused. */
import { iso } from '../../lib/iso-time.ts'
import type { ReadMember } from '../keeping/member.ts'
import { memberText } from '../removal/identity.ts'
import { withBlocks, withNotes, type Blocker, type Outlook } from './forecast.ts'
import type { Answer, Facts } from './fresh-read.ts'
import { advice, type Step } from './next-step.ts'

const diskKinds: ReadonlySet<string> = new Set(['disk', 'volume'])

export const lostAccountStep = (command: string): Step => ({
  command,
  text: 'restore access to the account or, only if it is gone for good, run',
})

/** The members that the machine's backstop does not destroy. An unreported cascade may destroy any of them. */
const outlastingMachine = ({ machine, keeping, backstopCascades }: Facts): ReadMember['resource'][] => {
  const members = keeping?.members ?? []
  if (machine === null || keeping?.isPartial) return []
  const read = members.find(({ resource }) => resource.nativeId === machine.nativeId)
  if (backstopCascades && read?.takesAlong === undefined) return []
  const ending = new Set([machine.nativeId])
  if (backstopCascades)
    for (const id of ending) for (const next of members.find(({ resource }) => resource.nativeId === id)?.takesAlong ?? []) ending.add(next)
  return members.map(({ resource }) => resource).filter(({ nativeId }) => !ending.has(nativeId))
}

const withWorkingBackstop = (outlook: Outlook, facts: Facts): Outlook => {
  const read = facts.keeping?.members.find(({ resource }) => resource.immutableId === facts.machine?.immutableId)
  const without = { ...outlook, backstop: undefined }
  if (read?.backstopLost !== undefined) return withNotes(without, `No backstop timer runs, because ${read.backstopLost}.`)
  const outlasting = outlastingMachine(facts)
  if (!outlook.backstop || outlasting.some(({ nativeId }) => nativeId === facts.askedId)) return without
  // Only a disk has data that the wording promises to destroy.
  const disks = outlasting.filter(({ kind }) => diskKinds.has(kind)).map(memberText)
  if (read?.power !== 'stopped' || facts.backstopEndsStopped) return { ...outlook, backstop: { ...outlook.backstop, outlasting: disks } }
  return outlook.backstop.onlyStops ? without : withNotes(without, 'No backstop timer runs while the machine is stopped.')
}

const withMachineEnd = (answer: Answer, { machineEnd, keeping, isInUse, now }: Facts): Answer => {
  const remaining = (keeping?.members ?? []).filter(({ existence }) => existence === 'exists').map(({ resource }) => memberText(resource))
  const outlook = { ...answer.outlook, machine: machineEnd, remaining, backstop: undefined }
  if (!isInUse) return { ...answer, outlook }
  const causes = outlook.standing === 'retained' ? [] : [{ condition: 'machine-ended', dueAt: now } as const]
  const next = outlook.next.filter(({ deletes }) => deletes)
  return { ...answer, heldBack: answer.heldBack.filter(({ kind }) => kind !== undefined), outlook: { ...outlook, causes, next } }
}

/** A removal reads the account and every member before it deletes any. */
const withRefusedRead = (answer: Answer, what: string, headline: string, lift: Step): Answer => {
  const { outlook } = answer
  const block: Blocker = { kind: 'account', what, until: null, lift }
  const others = { ...outlook, blocks: outlook.blocks?.filter(({ kind }) => kind !== 'account') ?? [] }
  const heldBack = answer.heldBack.some((one) => one.what === what) ? answer.heldBack : [block, ...answer.heldBack]
  return { ...answer, heldBack, outlook: { ...withBlocks(others, [block]), headline } }
}

export const withOutsideChanges = (given: Answer, facts: Facts): Answer => {
  const { denied, outOfReach, error = '', machineEnd } = facts
  const { standing, backstop } = given.outlook
  if (standing === 'saved') return given
  if (outOfReach !== undefined) {
    const timer = backstop ? [`If the machine still exists and runs, its backstop is due at ${iso(backstop.at)}.`] : []
    const outlook = withNotes({ ...given.outlook, backstop: undefined }, ...timer)
    const headline = 'Leasehold cannot check or delete the box, because its account is out of reach.'
    return withRefusedRead({ ...given, outlook }, `account problem: ${outOfReach}`, headline, lostAccountStep(facts.exitCommand))
  }
  const answer = machineEnd ? withMachineEnd(given, facts) : { ...given, outlook: withWorkingBackstop(given.outlook, facts) }
  if (denied === undefined) return answer
  const headline = `Leasehold cannot delete the box while ${denied} is denied, because it first reads all of its resources.`
  return withRefusedRead(answer, `denied read: ${error}`, headline, advice(`Grant the permission ${denied}.`))
}
