/** Reports that the services of a work tree's new box started empty, and where their earlier data is. */
import { isGone } from '../box/lease/get.ts'
import { messageOf } from '../client/errors.ts'
import { chooseEarlierBox, type EarlierBox, earlierDataText, emptyServicesText, recordedDataEnd } from '../model/lease/earlier-data.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { noteReported } from './clean-beside.ts'
import type { Holder } from './holder.ts'
import { myLiveLeases, myRecentLeases } from './work-tree.ts'

/** The recent leases add those that are retained or deleted. */
const findEarlierBox = async (holder: Holder, created: LeaseView): Promise<EarlierBox | undefined> => {
  const leases = await Promise.all([myLiveLeases(holder.client), myRecentLeases(holder)])
  const boxes = leases.flat().map((lease) => ({ ...lease, isGone: isGone(lease) }))
  return chooseEarlierBox(created, boxes)
}

/** Says nothing for a work tree's first box with services. Never throws. @returns the ids of the leases that it names */
export const reportEarlierData = async (holder: Holder, created: LeaseView): Promise<string[]> => {
  const { direct, reporter } = holder
  if (!created.services?.length) return []
  try {
    const earlier = await findEarlierBox(holder, created)
    if (!earlier) return []
    const recorded = recordedDataEnd(earlier)
    if (recorded.kind === 'timed') await noteReported(holder, earlier.id)
    const end = direct && (recorded.kind === 'timed' || recorded.kind === 'held') ? await direct.dataEnd(earlier.id) : recorded
    reporter.notice(`${emptyServicesText(created)}. ${earlierDataText(created, earlier, end)}`)
    return [earlier.id]
  } catch (error) {
    reporter.warn(`${emptyServicesText(created)}, and the search for earlier data failed: ${messageOf(error)}`)
    return []
  }
}
