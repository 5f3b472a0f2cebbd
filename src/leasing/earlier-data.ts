/** Reports a work tree's earlier boxes when it gets a new one, and which of them has its services' data. */
import { isGone } from '../box/lease/get.ts'
import { messageOf } from '../client/errors.ts'
import { chooseEarlierBox, type EarlierBox, earlierDataText, emptyServicesText, recordedDataEnd } from '../model/lease/earlier-data.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { noteReported } from './clean-beside.ts'
import type { Holder } from './holder.ts'
import { formerBoxOf, myLiveLeases, myRecentLeases, reportNewVariant } from './work-tree.ts'

/** The recent leases add those that are retained or deleted. */
const findEarlierBox = async (holder: Holder, created: LeaseView): Promise<EarlierBox | undefined> => {
  const leases = await Promise.all([myLiveLeases(holder.client), myRecentLeases(holder)])
  const boxes = leases.flat().map((lease) => ({ ...lease, isGone: isGone(lease) }))
  return chooseEarlierBox(created, boxes)
}

/** Says nothing for a work tree's first box with services. @returns the ids of the leases that it names */
const reportEarlierData = async (holder: Holder, created: LeaseView): Promise<string[]> => {
  const { direct, reporter } = holder
  if (!created.services?.length) return []
  const earlier = await findEarlierBox(holder, created)
  if (!earlier) return []
  const recorded = recordedDataEnd(earlier)
  if (recorded.kind === 'timed') await noteReported(holder, earlier.id)
  const end = direct && (recorded.kind === 'timed' || recorded.kind === 'held') ? await direct.dataEnd(earlier.id) : recorded
  reporter.notice(`${emptyServicesText(created)}. ${earlierDataText(created, earlier, end)}`)
  return [earlier.id]
}

/** @returns the ids of the leases that it names */
const reportFormerBox = async (holder: Holder): Promise<string[]> => {
  const former = await formerBoxOf(holder)
  if (!former) return []
  await noteReported(holder, former.lease.id)
  holder.reporter.notice(former.text)
  return [former.lease.id]
}

/** Never throws, because a failed search must not lose the new lease. @returns the ids of the leases that it names */
export const reportEarlierBoxes = async (holder: Holder, created: LeaseView, installs?: boolean): Promise<string[] | 'unknown'> => {
  try {
    const variants = await reportNewVariant(holder, created, installs)
    const withData = await reportEarlierData(holder, created)
    const former = await reportFormerBox(holder)
    return [...variants, ...withData, ...former]
  } catch (error) {
    const subject = created.services?.length ? emptyServicesText(created) : 'this work tree has a new box'
    holder.reporter.warn(`${subject}, and the search for earlier boxes failed: ${messageOf(error)}. See them with "leasehold list"`)
    return 'unknown'
  }
}
