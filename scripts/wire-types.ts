/**
 * The files of `src/model/wire`, generated from the API's schemas so that clients get plain types with comments and load no schema.
 * `scripts/docs.ts` writes them.
 */
import { format } from 'oxfmt'
import style from '../.oxfmtrc.json' with { type: 'json' }
import { costs, machine, machineSort, row, unverifiedResource, usageReport } from '../src/api/routes/costs.ts'
import { Host } from '../src/api/routes/hosts.ts'
import { keeping } from '../src/api/routes/keeping.ts'
import { target, testResult } from '../src/api/routes/notifications.ts'
import { backendChecks } from '../src/api/routes/backend-checks.ts'
import { backendResourceList } from '../src/api/routes/projects.ts'
import { hour } from '../src/api/routes/reads.ts'
import { session } from '../src/api/routes/sessions.ts'
import * as audit from '../src/api/schemas/audit.ts'
import { machineKind, running, sums, total } from '../src/api/schemas/cost.ts'
import { Forecast } from '../src/api/schemas/forecast.ts'
import { Installation, Key, Stop } from '../src/api/schemas/installation.ts'
import { closed, shownStatus } from '../src/api/schemas/kinds.ts'
import { Access, accessAnswer, capped, Cleanup, Lease, Machine } from '../src/api/schemas/leases.ts'
import { Plan, PlannedRemoval } from '../src/api/schemas/plans.ts'
import { Rollout } from '../src/api/schemas/swarm-application.ts'
import { pruneSweep } from '../src/api/schemas/swarm-sweeps.ts'
import { VolumeCoverage } from '../src/api/schemas/swarm-volumes.ts'
import * as prune from '../src/api/schemas/swarm.ts'
import { Removal, RemovalMember } from '../src/api/schemas/removals.ts'
import * as status from '../src/api/schemas/status.ts'
import * as sweeps from '../src/api/schemas/sweeps.ts'
import * as views from '../src/api/schemas/views.ts'
import { declarationOf, shapeOf, type Schema } from './json-schema-types.ts'

/** The schema of a field; for a list or a nullable field, that of its values. */
const at = (schema: Schema, ...path: string[]): Schema => {
  const inner = schema.items ?? schema.anyOf?.[0]
  if (inner) return at(inner, ...path)
  const [name, ...rest] = path
  return name === undefined ? schema : at(schema.properties?.[name] as Schema, ...rest)
}

type Files = Record<string, Record<string, Schema>>

/** The types of each generated file. A schema without a name here is written out where it is used. */
export const generated: Files = {
  './audit.ts': {
    AuditKind: at(audit.AuditRecord, 'kind'),
    AuditRecordView: audit.AuditRecord,
    AuditPointView: at(audit.AuditVerification, 'to'),
    AuditProblem: at(audit.AuditVerification, 'problem', 'what'),
    AuditProblemView: at(audit.AuditVerification, 'problem'),
    AuditDanglingView: at(audit.AuditVerification, 'dangling'),
    AuditVerificationView: audit.AuditVerification,
    ReceiptRecordView: audit.ReceiptRecord,
    ReceiptResourceView: audit.ReceiptResource,
    ReceiptFoundView: at(audit.ReceiptRemoval, 'found'),
    ReceiptCallView: at(audit.ReceiptRemoval, 'calls'),
    ReceiptProofView: at(audit.ReceiptRemoval, 'proofs'),
    ReceiptVerdict: at(audit.ReceiptRemoval, 'verdict'),
    ReceiptRemovalView: audit.ReceiptRemoval,
    ReceiptDiscardView: at(audit.Receipt, 'discards'),
    ReceiptView: audit.Receipt,
  },
  './cost.ts': {
    Price: at(machine, 'price'),
    Money: at(sums),
    CostTotal: closed(total),
    MachineKind: machineKind,
    MachineSort: machineSort,
    RunningTotal: running,
    Costs: costs,
    MachineView: machine,
    UnverifiedView: unverifiedResource,
    CapView: at(status.Status, 'caps'),
    UsageRow: row,
    UsageView: usageReport,
  },
  './dashboard.ts': { Role: at(session, 'role'), SessionView: session, ActivityView: hour },
  './fleets.ts': { FleetView: views.Fleet, FleetBoxView: views.FleetBox },
  './forecast.ts': { ShownStatus: shownStatus, ForecastEndView: at(Forecast, 'ends'), ForecastView: Forecast },
  './hosts.ts': { HostView: Host },
  './installation.ts': { StopView: Stop, KeyView: Key, InstallationView: Installation },
  './keeping.ts': { SignView: at(keeping, 'signs'), KeepingView: keeping },
  './leases.ts': { LeaseState: at(Lease, 'state'), CleanupView: Cleanup, LeaseView: Lease, AccessAnswer: accessAnswer, Capped: capped },
  './notifications.ts': {
    NotificationTargetView: target,
    NotificationTroubleView: at(status.Status, 'notificationTroubles'),
    NotificationTestView: testResult,
  },
  './prune.ts': { PruneItemView: at(pruneSweep, 'items'), PruneSweepView: pruneSweep, VolumeCoverageView: VolumeCoverage },
  './removals.ts': { RemovalMemberView: RemovalMember, RemovalView: Removal },
  './status.ts': {
    CircuitView: status.Circuit,
    BudgetView: status.Budget,
    SweepModeView: status.SweepMode,
    TroubleView: status.Trouble,
    ReplicaView: status.Replica,
    ReviewItemView: at(status.Status, 'review', 'items'),
    ReviewQueueView: at(status.Status, 'review'),
    ReviewGroupView: status.reviewGroup,
    FailingBackendView: status.failingBackend,
    StatusView: status.Status,
    FreezeView: views.Freeze,
    DoctorCheck: status.Check,
  },
  './swarm.ts': {
    FaultView: prune.Fault,
    NoteView: at(prune.Release, 'notes'),
    AppSetView: prune.AppSet,
    SwarmView: prune.SwarmPlace,
    LeftoversView: prune.Leftovers,
    ReleaseView: prune.Release,
    RequestView: prune.SyncRequest,
    EndedRequestView: prune.EndedSyncRequest,
    RolloutView: Rollout,
    ApplicationView: prune.Application,
    PruneStatusView: prune.PruneStatus,
    PlanEntryView: at(prune.ReleasePlan, 'entries'),
    ReleasePlanView: prune.ReleasePlan,
    ApplicationPlanView: prune.ApplicationPlan,
    PlanAnswerView: prune.PlanAnswer,
    DiffView: prune.Diff,
    RevisionView: at(prune.History, 'revisions'),
    HistoryView: prune.History,
    ApplyAnswerView: prune.applied,
  },
  './sweeps.ts': {
    SweepCellView: sweeps.SweepCell,
    SweepPlanView: at(sweeps.Sweep, 'plan'),
    PlannedRemoval,
    PlanView: Plan,
    HeldBackView: sweeps.HeldBack,
    SweepOrphanView: sweeps.SweepOrphan,
    UntrackedView: at(sweeps.Sweep, 'untracked', 'resources'),
    UntrackedListView: at(sweeps.Sweep, 'untracked'),
    SweepView: sweeps.Sweep,
    ExplanationView: sweeps.Explanation,
  },
  './views.ts': {
    InstanceState: at(views.Instance, 'state'),
    InstanceView: views.Instance,
    AttemptView: views.Attempt,
    EventTarget: views.Target,
    EventView: views.Event,
    TokenView: views.Token,
    ProjectView: views.Project,
    BackendView: views.Backend,
    BackendResources: backendResourceList,
    BackendCheck: at(backendChecks, 'lookup'),
    BackendTimer: at(backendChecks, 'timer'),
    BackendChecks: backendChecks,
    HoldView: views.Hold,
    QuarantineView: at(views.Finding, 'quarantine'),
    FindingView: views.Finding,
    AuditRow: views.Audit,
  },
}

/** The types that the generated files import. */
const imported: Files = {
  './handwritten.ts': { Access, ExplanationNodeView: at(sweeps.Explanation, 'tree') },
  '../lease/stopped.ts': { Stopped: at(accessAnswer, 'stopped') },
  '../provision/machine.ts': { MachineSpec: Machine },
  '../removal/state.ts': { RemovalState: at(Removal, 'state') },
}

const named = Object.entries({ ...generated, ...imported }).flatMap(([file, types]) =>
  Object.entries(types).map(([name, schema]) => ({ file, name, reference: `${schema.$id}#`, shape: shapeOf(schema) })),
)

const sourceOf = async (file: string, types: Record<string, Schema>): Promise<string> => {
  const used = new Set<(typeof named)[number]>()
  const nameOf = (schema: Schema): string | undefined => {
    const found = named.find(({ reference, shape }) => reference === schema.$ref || (shape !== undefined && shape === shapeOf(schema)))
    if (found && found.file !== file) used.add(found)
    return found?.name
  }
  const declarations = Object.entries(types).map(([name, schema]) => declarationOf(name, schema, nameOf))
  const imports = [...Map.groupBy(used, (one) => one.file)].map(
    ([from, names]) => `import type { ${names.map(({ name }) => name).join(', ')} } from '${from}'\n`,
  )
  const head = '// Generated by `node scripts/docs.ts` from the schemas in `src/api`. Do not edit this file.\n'
  const { code, errors } = await format(file, [head + imports.join(''), ...declarations].join('\n'), style as object)
  if (errors.length > 0) throw new Error(`the generated ${file} is invalid: ${errors[0]?.message}`)
  return code
}

/** The text of each file, by its path from the root of the checkout. */
export const wireTypes: Record<string, string> = {}
for (const [file, types] of Object.entries(generated)) wireTypes[`src/model/wire${file.slice(1)}`] = await sourceOf(file, types)
