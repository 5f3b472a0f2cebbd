import type { Migration } from './migration.ts'

/** Removals of whole groups: planned and bound members, why a removal stopped, and its manual review. */
export const groups: Migration = {
  number: 8,
  name: 'groups',
  statements: [
    // JSON list of identities: the members that the ordering sweep classified, before binding.
    'alter table removals add column planned text',
    // JSON: each member's label hash and attachments, right before the first deletion.
    'alter table removals add column baseline text',
    // JSON: why the removal needs manual review, and which members are missing.
    'alter table removals add column stopped text',
    // JSON list: the absences that an operator acknowledged.
    "alter table removals add column acknowledged text not null default '[]'",
    // Consecutive quick retries of the current member.
    'alter table removals add column tries bigint not null default 0',
    // When a sweep started or resumed the removal, for the daily limit and its evidence.
    'alter table removals add column begun_at bigint',
    'alter table removals add column closed_at bigint',
    'alter table removals add column closed_by text',
    'alter table removals add column closed_reason text',
    // A closed removal is not open, so another can be ordered if a resource appears.
    'drop index removals_open',
    "create unique index removals_open on removals (attempt_id) where state not in ('gone', 'gave-up', 'closed')",
    // Close each removal with exhausted retries that another removal of the same attempt has superseded.
    `update removals set state = 'closed', due_at = null, lock_fence = lock_fence + 1, closed_by = 'system',
      closed_reason = 'another removal of the same attempt goes on'
      where state = 'gave-up' and exists (select 1 from removals as other where other.attempt_id = removals.attempt_id
        and (other.state not in ('gone', 'gave-up')
          or (other.state = 'gave-up' and (other.opened_at > removals.opened_at or (other.opened_at = removals.opened_at and other.id > removals.id)))))`,
  ],
}
