/** The fields of the API's Swarm responses that the dashboard reads. */
import type { PruneRule } from '../../../src/model/prune/sweep/rules.ts'

export interface States {
  sync: string
  health: string
  drift: string
}

export interface ApplicationView extends States {
  name: string
  swarm: string
  source: { repoURL: string; revision: string }
  commit: string | null
  error: string | null
  syncedAt: string | null
  rollout: { services: { release: string; service: string; state: string; why: string | null; steadyAt: string | null }[] }
  request: { by: string } | null
  ended: { by: string; endedAt: string; outcome: string; text: string } | null
  policy: { automated: boolean }
  releases: (States & { release: string; revision: number | null; healthReason: string | null })[]
}

export interface Change {
  kind: string
  name: string
  action: string
  why: string | null
  restarts?: boolean
  changes: { field: string; from: string | null; to: string | null }[]
}

export interface Diff {
  text: string
  releases: { release: string; entries: Change[] }[] | null
}

export interface SyncPlan extends Diff {
  hash: string
  commit: string
  refused: string[]
  orphaned: string[]
}

export interface History {
  revisions: { release: string; number: number; state: string; current: boolean; createdAt: string; commit: string | null }[]
  doubts: string[]
}

export interface PruneSweep {
  swarm: string
  gate: string
  why: string
  plan: { id: string } | null
  items: {
    release: string
    application: string | null
    rule: PruneRule | null
    stage: string
    why: string
    nextAt: string | null
    objects: { kind: string; name: string; gone: boolean }[]
    volumes: string[]
  }[]
}
