/** Numbered migrations, in SQL that both databases accept. The previous release must keep running on the result. */
import { first } from './0001-first.ts'
import { sweeps } from './0002-sweeps.ts'
import { coverage } from './0003-coverage.ts'
import { seal } from './0004-seal.ts'
import { plans } from './0005-plans.ts'
import { findings } from './0006-findings.ts'
import { installation } from './0007-installation.ts'
import { groups } from './0008-groups.ts'
import { fair } from './0009-fair.ts'
import { continued } from './0010-continued.ts'
import { budgets } from './0011-budgets.ts'
import { retention } from './0012-retention.ts'
import { fleets } from './0013-fleets.ts'
import { speed } from './0014-speed.ts'
import { controllers } from './0015-controllers.ts'
import { applications } from './0016-applications.ts'
import { prune } from './0017-prune.ts'
import { volumes } from './0018-volumes.ts'
import { returned } from './0019-returned.ts'
import { owned } from './0020-owned.ts'
import { settings } from './0021-settings.ts'
import { age } from './0022-age.ts'
import { review } from './0023-review.ts'
import { clouds } from './0024-clouds.ts'
import { progress } from './0025-progress.ts'
import { sessions } from './0026-sessions.ts'
import { outbox } from './0027-outbox.ts'
import { prices } from './0028-prices.ts'
import { oidc } from './0029-oidc.ts'
import { removalShare } from './0030-removal-share.ts'
import { setup } from './0031-setup.ts'
import { limits } from './0032-limits.ts'
import { backstop } from './0033-backstop.ts'
import { charges } from './0034-charges.ts'
import { keeping } from './0035-keeping.ts'
import { signs } from './0036-signs.ts'
import { ownerNames } from './0037-owner-names.ts'
import { charts } from './0038-charts.ts'
import { reuse } from './0039-reuse.ts'
import { approvalWaits } from './0040-approval-waits.ts'
import { madeFrom } from './0041-made-from.ts'
import { services } from './0042-services.ts'
import { fleetUpkeep } from './0043-fleet-upkeep.ts'
import { volumeWriters } from './0044-volume-writers.ts'
import { ttlWarning } from './0045-ttl-warning.ts'
import { backendHealth } from './0046-backend-health.ts'
import { minimumVersion } from './0047-minimum-version.ts'
import { dailyReads } from './0048-daily-reads.ts'
import { counts } from './0049-counts.ts'
import { committedCost } from './0050-committed-cost.ts'
import { orphanDecisions } from './0051-orphan-decisions.ts'
import type { Migration } from './migration.ts'

export const migrations: readonly Migration[] = [
  first,
  sweeps,
  coverage,
  seal,
  plans,
  findings,
  installation,
  groups,
  fair,
  continued,
  budgets,
  retention,
  fleets,
  speed,
  controllers,
  applications,
  prune,
  volumes,
  returned,
  owned,
  settings,
  age,
  review,
  clouds,
  progress,
  sessions,
  outbox,
  prices,
  oidc,
  removalShare,
  setup,
  limits,
  backstop,
  charges,
  keeping,
  signs,
  ownerNames,
  charts,
  reuse,
  approvalWaits,
  madeFrom,
  services,
  fleetUpkeep,
  volumeWriters,
  ttlWarning,
  backendHealth,
  minimumVersion,
  dailyReads,
  counts,
  committedCost,
  orphanDecisions,
]
