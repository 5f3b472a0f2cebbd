/** Fills a coordinator for the dashboard: a day of history, an application, leases of three owners, a fleet, orphans in a waiting plan, and a copied machine. */
import { setTimeout as pause } from 'node:timers/promises'
import { hex } from '../../src/lib/ids.ts'
import type { LeaseView, PlanView, SweepView } from '../../src/model/wire/index.ts'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { declareApplication } from './application.ts'
import { playHistory } from './history.ts'
import { DemoError, type Stage } from './stage.ts'

/** With a limit of one deletion per sweep, two orphans need an approval. */
export const dashboardSettings = {
  LEASEHOLD_LOG_LEVEL: 'warn',
  LEASEHOLD_ORPHAN_CLEANUP_GRACE_SECONDS: '2',
  LEASEHOLD_SIMULATED_ORPHAN_SWEEP_DELETE: 'on',
  LEASEHOLD_LIMIT_PER_SWEEP: '1',
}

const lagMs = 60_000

const owners = {
  ci: ['build-4812', 'build-4813', 'e2e-checkout', 'nightly-load'],
  ana: ['debug-flaky-test', 'gpu-bench'],
  kim: ['preview-pr-512'],
}

/** Call this before the coordinator starts. @returns a function that stops the application's Swarm */
export const prepare = async ({ folder }: Stage): Promise<() => void> => {
  await playHistory(`${folder}/data`)
  return declareApplication(folder)
}

/** Leases that run on the backends of `prepare`, one of them retained and one held after its end. */
export const addForgotten = async (stage: Stage): Promise<void> => {
  const lease = async (slug: string, backend: string): Promise<string> =>
    (await stage.ask<{ lease: LeaseView }>('/v1/leases', { slug, backend, ttlSeconds: 14_400, idleTimeoutSeconds: 7200 })).lease.id
  await stage.ask(`/v1/leases/${await lease('model-eval', 'gpu')}/release`, { delete: false })
  const held = await lease('crash-repro', 'large')
  await stage.ask('/v1/holds', { targetType: 'lease', targetID: held, reason: 'core dump not copied yet' })
  await stage.ask(`/v1/leases/${held}/release`, {})
}

/** @param labels of the leases whose first machines become orphans */
export const populate = async (stage: Stage, labels: Record<string, string> = { team: 'web' }): Promise<void> => {
  const lease = async (body: object, token?: string): Promise<LeaseView> =>
    (
      await stage.ask<{ lease: LeaseView }>(
        '/v1/leases',
        { backend: 'cloud', ttlSeconds: 14_400, idleTimeoutSeconds: 7200, ...body },
        token,
      )
    ).lease
  await stage.ask('/v1/backends', {
    name: 'cloud',
    provider: 'simulated',
    config: { createDeadlineSeconds: 1, prices: { default: 0.25 }, currency: 'USD' },
  })
  const cloud = openCloud(`${stage.settings['LEASEHOLD_DATA']}/simulated.db`)
  for (const [name, slugs] of Object.entries(owners)) {
    const { secret } = await stage.ask<{ secret: string }>('/v1/tokens', { name, role: 'user' })
    for (const slug of slugs) {
      const earlier = await lease({ slug: `${slug}-old` }, secret)
      await stage.ask(`/v1/leases/${earlier.id}/release`, {})
      const { cloudID } = await lease({ slug, labels: { team: name } }, secret)
      if (slug === 'gpu-bench' && cloudID !== null) cloud.copy(cloudID)
    }
  }
  // A create that succeeds but reports an error, in an account whose listings lag, leaves its first machine behind.
  const anywhere = { page: null, location: null, kind: null }
  cloud.addFault({ operation: 'create', effect: 'error-after', count: 2, lengthMs: null, ...anywhere })
  cloud.addFault({ operation: 'list', effect: 'lag', count: null, lengthMs: lagMs, ...anywhere })
  await Promise.all(['deploy-test', 'migration-check'].map((slug) => lease({ slug, labels, createAttemptID: `cat_${hex(16)}` })))
  cloud.clearFaults()
  cloud.close()
  await stage.ask('/v1/fleets', { name: 'runners', backend: 'cloud', size: 3 })
  // An earlier sweep could list only one orphan, which would then be deleted alone, within the limit.
  await pause(lagMs)
  for (let tries = 0; tries < 60; tries++) {
    await pause(1000)
    await stage.ask<{ sweeps: SweepView[] }>('/v1/sweeps', { backend: 'cloud' })
    const { plans } = await stage.ask<{ plans: PlanView[] }>('/v1/plans?state=waiting')
    if (plans.length > 0) return
  }
  throw new DemoError('no sweep made a plan for the two orphans')
}
