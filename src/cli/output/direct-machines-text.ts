/** The table of direct mode's cloud machines and pods in `leasehold status`. */
import { briefDuration } from '../../lib/duration.ts'
import type { DirectMachineView } from '../../model/direct/machines.ts'
import type { Cli } from '../support/cli.ts'
import { hourlyCell } from './cost-text.ts'

const resultsColumn = { title: 'RESULTS UNTIL', cell: (one: DirectMachineView): string | null => one.resultsUntil }

export const directMachinesTable = (cli: Cli, machines: readonly DirectMachineView[], now: number): string =>
  cli.table(
    [
      { title: 'CLOUD MACHINE', cell: (one) => one.slug },
      { title: 'LEASE', cell: (one) => one.leaseID },
      { title: 'BACKEND', cell: (one) => one.backend },
      { title: 'STATE', cell: (one) => one.state },
      { title: 'AGE', cell: (one) => briefDuration(Math.max(0, now - Date.parse(one.createdAt))) },
      { title: 'COST/H', cell: (one) => hourlyCell(one.price) ?? 'unknown', align: 'right' },
      ...(machines.some(({ resultsUntil }) => resultsUntil !== null) ? [resultsColumn] : []),
    ],
    machines,
  )
