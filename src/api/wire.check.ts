/** Compile-time check that the API schemas equal the wire types. Nothing imports this file, and the build excludes it. */
import { expectTypeOf } from 'expect-type'
import type { Static } from 'typebox'
import type { Access, Cleanup, Lease } from './schemas/leases.ts'
import type {
  Attempt,
  Audit,
  Backend,
  Fleet,
  ErrorAnswer,
  Event,
  Finding,
  Freeze,
  Hold,
  Instance,
  Project,
  Target,
  Token,
} from './schemas/views.ts'
import type { Check, Status } from './schemas/status.ts'
import type { Plan } from './schemas/plans.ts'
import type { VolumeCoverage } from './schemas/prune-volumes.ts'
import type * as prune from './schemas/prune.ts'
import type { Removal } from './schemas/removals.ts'
import type { Explanation, HeldBack, Sweep, SweepCell, SweepOrphan } from './schemas/sweeps.ts'
import type { AuditRecord, AuditVerification, Receipt, ReceiptRecord, ReceiptRemoval, ReceiptResource } from './schemas/audit.ts'
import type * as wire from '../model/wire/index.ts'
import type * as wireRemovals from '../model/wire/removals.ts'
import type * as wirePrune from '../prune/wire.ts'
import type * as wireAudit from '../model/wire/audit.ts'

expectTypeOf<Static<typeof Lease>>().branded.toEqualTypeOf<wire.LeaseView>()
expectTypeOf<Static<typeof Cleanup>>().branded.toEqualTypeOf<wire.CleanupView>()
expectTypeOf<Static<typeof Instance>>().branded.toEqualTypeOf<wire.InstanceView>()
expectTypeOf<Static<typeof Attempt>>().branded.toEqualTypeOf<wire.AttemptView>()
expectTypeOf<Static<typeof Event>>().branded.toEqualTypeOf<wire.EventView>()
expectTypeOf<Static<typeof Target>>().branded.toEqualTypeOf<wire.EventTarget>()
expectTypeOf<Static<typeof Finding>>().branded.toEqualTypeOf<wire.FindingView>()
expectTypeOf<Static<typeof Token>>().branded.toEqualTypeOf<wire.TokenView>()
expectTypeOf<Static<typeof Project>>().branded.toEqualTypeOf<wire.ProjectView>()
expectTypeOf<Static<typeof Fleet>>().branded.toEqualTypeOf<wire.FleetView>()
expectTypeOf<Static<typeof Backend>>().branded.toEqualTypeOf<wire.BackendView>()
expectTypeOf<Static<typeof Hold>>().branded.toEqualTypeOf<wire.HoldView>()
expectTypeOf<Static<typeof Freeze>>().branded.toEqualTypeOf<wire.FreezeView>()
expectTypeOf<Static<typeof Audit>>().branded.toEqualTypeOf<wire.AuditRow>()
expectTypeOf<Static<typeof Status>>().branded.toEqualTypeOf<wire.StatusView>()
expectTypeOf<Static<typeof Check>>().branded.toEqualTypeOf<wire.DoctorCheck>()
expectTypeOf<Static<typeof Access>>().branded.toEqualTypeOf<wire.Access>()
expectTypeOf<Static<typeof Removal>>().branded.toEqualTypeOf<wireRemovals.RemovalView>()
expectTypeOf<Static<typeof Plan>>().branded.toEqualTypeOf<wire.PlanView>()
expectTypeOf<Static<typeof Sweep>>().branded.toEqualTypeOf<wire.SweepView>()
expectTypeOf<Static<typeof SweepCell>>().branded.toEqualTypeOf<wire.SweepCellView>()
expectTypeOf<Static<typeof SweepOrphan>>().branded.toEqualTypeOf<wire.SweepOrphanView>()
expectTypeOf<Static<typeof HeldBack>>().branded.toEqualTypeOf<wire.HeldBackView>()
expectTypeOf<Static<typeof Explanation>['heldBack']>().branded.toEqualTypeOf<wire.ExplanationView['heldBack']>()
expectTypeOf<keyof Static<typeof Explanation>>().toEqualTypeOf<keyof wire.ExplanationView>()
expectTypeOf<Static<typeof AuditRecord>>().branded.toEqualTypeOf<wireAudit.AuditRecordView>()
expectTypeOf<Static<typeof AuditVerification>>().branded.toEqualTypeOf<wireAudit.AuditVerificationView>()
expectTypeOf<Static<typeof ReceiptRecord>>().branded.toEqualTypeOf<wireAudit.ReceiptRecordView>()
expectTypeOf<Static<typeof ReceiptResource>>().branded.toEqualTypeOf<wireAudit.ReceiptResourceView>()
expectTypeOf<Static<typeof ReceiptRemoval>>().branded.toEqualTypeOf<wireAudit.ReceiptRemovalView>()
expectTypeOf<Static<typeof Receipt>>().branded.toEqualTypeOf<wireAudit.ReceiptView>()
expectTypeOf<Static<typeof ErrorAnswer>>().branded.toEqualTypeOf<wire.ErrorAnswer>()
expectTypeOf<Static<typeof prune.PruneStatus>>().branded.toEqualTypeOf<wirePrune.PruneStatusView>()
expectTypeOf<Static<typeof prune.Application>>().branded.toEqualTypeOf<wirePrune.ApplicationView>()
expectTypeOf<Static<typeof prune.SwarmPlace>>().branded.toEqualTypeOf<wirePrune.SwarmView>()
expectTypeOf<Static<typeof prune.Leftovers>>().branded.toEqualTypeOf<wirePrune.LeftoversView>()
expectTypeOf<Static<typeof prune.PlanAnswer>>().branded.toEqualTypeOf<wirePrune.PlanAnswerView>()
expectTypeOf<Static<typeof VolumeCoverage>>().branded.toEqualTypeOf<wirePrune.VolumeCoverageView>()
expectTypeOf<Static<typeof prune.Diff>>().branded.toEqualTypeOf<wirePrune.DiffView>()
expectTypeOf<Static<typeof prune.History>>().branded.toEqualTypeOf<wirePrune.HistoryView>()
expectTypeOf<Static<typeof prune.applied>>().branded.toEqualTypeOf<wirePrune.ApplyAnswerView>()
