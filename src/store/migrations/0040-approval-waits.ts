import type { Migration } from './migration.ts'

/** The resources that need approval because their plan exceeded a limit. They outlast that plan, which may be cancelled or never stored. */
export const approvalWaits: Migration = {
  number: 40,
  name: 'approval-waits',
  statements: [
    'create table approval_waits (planner text not null, scope text not null, body text not null, primary key (planner, scope))',
  ],
}
