/** Reassigns a controller id to this installation when the key that registered it is lost. */
import type { Actor } from '../../engine/actor.ts'
import { auditOperator } from '../../engine/operator-audit.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { keysOf, ownerOf, rivalOf, rivalText } from '../model/controller.ts'
import { reclaimText } from '../model/records.ts'
import { recordName } from '../../model/swarm/record-names.ts'
import { addControllerKey } from '../../store/swarm/controllers.ts'
import { registrationLabels } from '../records/registration.ts'
import { mayChangeControllers } from './identity.ts'
import { lookUp, stateOf, type ControllerOptions } from './session.ts'

export type ReclaimContext = Pick<ControllerOptions, 'store' | 'swarm' | 'clusterId' | 'identity' | 'signal'>

/**
 * Starts a new epoch, and from then on trusts the records that the lost key signed. The caller must name the current instance exactly, so
 * that an id is not taken by mistake.
 * @throws LeaseholdError not_found, bad_request, already_exists, removal_changed
 */
export const reclaimController = async (
  context: ReclaimContext,
  actor: Actor,
  { instance, reason }: { instance: string; reason: string },
): Promise<{ epoch: number }> => {
  mayChangeControllers(actor)
  const { store, swarm, clusterId, identity, signal } = context
  const { controllerId, signer, instanceUid } = identity
  const seen = await lookUp(swarm, clusterId, controllerId, signal)
  if (seen.kind === 'absent')
    throw new LeaseholdError('not_found', `controller "${controllerId}" is not registered on this Swarm, so there is nothing to reclaim`)
  if (seen.kind !== 'read') throw new LeaseholdError('bad_request', seen.why)
  const { registration } = seen
  const owner = ownerOf(registration)
  if (owner.publicKey === signer.publicKey)
    throw new LeaseholdError('already_exists', `this installation already owns the controller id "${controllerId}"`)
  if (owner.instanceUid !== instance)
    throw new LeaseholdError('bad_request', `${rivalText(rivalOf(registration))}; the owner is not ${instance}, so nothing was changed`)
  const epoch = registration.epoch + 1
  const fresh = { epoch, instanceUid, publicKey: signer.publicKey }
  const reclaim = { ...fresh, signature: signer.sign(reclaimText(registration.body, fresh)) }
  await store.write(async (tx) => {
    for (const publicKey of keysOf(registration))
      await addControllerKey(tx, {
        public_key: publicKey,
        private_key: null,
        controller_id: controllerId,
        instance_uid: instance,
        pinned_by: actor.name,
      })
    const body = { action: 'controller-reclaim', controllerId, clusterId, instance, epoch, reason }
    await auditOperator(tx, actor, { project: null, scope: null }, body)
  })
  const labels = registrationLabels({
    ...stateOf(registration),
    epoch,
    holder: null,
    beat: registration.beat + 1,
    reclaims: [...registration.reclaims, reclaim],
  })
  const updated = await swarm.configs.update(
    registration.id,
    registration.version,
    { Name: recordName.controller(controllerId), Labels: labels },
    { signal },
  )
  if (updated.kind === 'updated') return { epoch }
  const again = await lookUp(swarm, clusterId, controllerId, signal)
  if (again.kind === 'read' && ownerOf(again.registration).publicKey === signer.publicKey) return { epoch: again.registration.epoch }
  throw new LeaseholdError(
    'removal_changed',
    `the controller id was not reclaimed: the registration of "${controllerId}" just changed, so its owner is still running`,
  )
}
