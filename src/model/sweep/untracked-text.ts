/** How the CLI and the dashboard word untracked resources. */
import { counted } from '../../lib/counted.ts'
import type { UntrackedView } from '../wire/index.ts'

const untrackedTexts: Record<UntrackedView['why'], string> = {
  'no-ref': 'it has no ref tag',
  'unknown-ref': 'this database did not issue its ref',
  'other-installation': 'another installation created it',
}

export const untrackedReason = ({ why, isDirect }: UntrackedView): string =>
  isDirect ? 'it is a direct box, which "leasehold list --direct" shows on its own computer' : untrackedTexts[why]

export const untrackedCountText = (count: number): string => `${counted(count, 'untracked resource')} that the last sweep saw`
