/** Admin commands that change who owns a controller id or a release on one Swarm. */
import type { Actor } from '../../engine/actor.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { adoptFromController, type Adopted } from '../controller/adopt.ts'
import { claimRelease, type Claimed, type ReleaseClaim } from '../controller/claim.ts'
import { applicationRow } from '../../store/swarm/applications.ts'
import type { Application } from '../model/app-set.ts'
import { mayChangeControllers } from '../controller/identity.ts'
import { reclaimController } from '../controller/reclaim.ts'
import type { RecordsContext } from '../records/write.ts'
import type { DeclaredFrom } from '../model/holds.ts'
import type { LoopContext } from './context.ts'
import type { SwarmPlace, Swarms } from './swarm-place.ts'

export interface ControllerCommands {
  /**
   * Takes this installation's controller id over from the instance that owns it.
   * @param swarm its name in the settings
   * @throws LeaseholdError forbidden, not_found, not_ready, bad_request, already_exists, removal_changed
   */
  reclaim(
    actor: Actor,
    request: { instance: string; swarm: string; reason: string },
  ): Promise<{ swarm: string; clusterId: string; epoch: number }>
  /**
   * Moves the releases of another controller id to this one. Only the active process can do this.
   * @throws LeaseholdError forbidden, not_found, not_ready, bad_request
   */
  adopt(actor: Actor, request: { from: string; swarm: string; reason: string }): Promise<{ swarm: string; clusterId: string } & Adopted>
  /**
   * Restores the stamps of a declared release's revisions. Only the active process can do this.
   * @throws LeaseholdError forbidden, not_found, not_ready, bad_request, records_changed
   */
  claim(actor: Actor, request: ReleaseClaim): Promise<{ swarm: string; clusterId: string } & Claimed>
}

export const createControllerCommands = (context: LoopContext, swarms: Swarms, isLeader: () => boolean): ControllerCommands => {
  const { store, identity, signal } = context

  const placeOf = async (actor: Actor, swarm: string): Promise<SwarmPlace> => {
    mayChangeControllers(actor)
    const found = await swarms.find(swarm)
    if (found.kind === 'found') return found.place
    throw new LeaseholdError('not_ready', `cannot reach the Swarm: ${found.why}`)
  }

  const writing = async (place: SwarmPlace, what: string): Promise<RecordsContext> => {
    const writer = await swarms.writer(place, isLeader, signal)
    if (writer.kind !== 'may-not') return writer.context
    throw new LeaseholdError('not_ready', `nothing was ${what}, because this process may not write to the Swarm: ${writer.why}`)
  }

  return {
    async reclaim(actor, { instance, swarm: name, reason }) {
      const { swarm, clusterId } = await placeOf(actor, name)
      const { epoch } = await reclaimController({ store, swarm, clusterId, identity, signal }, actor, { instance, reason })
      return { swarm: name, clusterId, epoch }
    },
    async adopt(actor, { from, swarm: name, reason }) {
      const place = await placeOf(actor, name)
      const records = await writing(place, 'adopted')
      const adopted = await adoptFromController(store, records, actor, { from, originalIsStopped: true, reason })
      return { swarm: name, clusterId: place.clusterId, ...adopted }
    },
    async claim(actor, request) {
      mayChangeControllers(actor)
      const row = await store.read((session) => applicationRow(session, context.controllerId, request.application))
      if (row === undefined || row.state === 'draining')
        throw new LeaseholdError('not_found', `application "${request.application}" is not in the app set`)
      const { swarm } = JSON.parse(row.spec) as Application
      const place = await placeOf(actor, swarm)
      const records = await writing(place, 'claimed')
      // A declaration for another Swarm does not count on this one.
      const from = row.declared_from === null ? null : (JSON.parse(row.declared_from) as DeclaredFrom)
      const declared = row.declared === null || from?.clusterId !== place.clusterId ? null : (JSON.parse(row.declared) as string[])
      const claimed = await claimRelease(store, records, actor, request, declared)
      return { swarm, clusterId: place.clusterId, ...claimed }
    },
  }
}
