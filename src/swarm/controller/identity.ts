/**
 * This installation's identity as a controller. The instance uid is the installation id, and the signing key is created once, in the
 * database that all replicas share.
 */
import { requireGlobalAdmin, type Actor } from '../../engine/actor.ts'
import { controllerIdProblem, controllerNameProblem } from '../../model/swarm/owner.ts'
import { addControllerKey, listControllerKeys, signingKey } from '../../store/swarm/controllers.ts'
import { lockInstallation } from '../../store/installation.ts'
import type { Session, Store } from '../../store/store.ts'
import { type KnownKey, type Signer, freshSigningKey, signerOf } from '../records/keys.ts'

export interface Identity {
  controllerId: string
  /** The installation's id. */
  instanceUid: string
  signer: Signer
}

/**
 * The first caller creates the key, and all replicas then sign with it.
 * @throws for a controller id that a Swarm could not store
 */
export const identityOf = async (store: Store, controllerId: string): Promise<Identity> => {
  const problem = controllerIdProblem(controllerId) ?? controllerNameProblem(controllerId)
  if (problem !== null) throw new Error(problem)
  const fresh = freshSigningKey()
  const row = await store.write(async (tx) => {
    const { installation_id: instanceUid } = await lockInstallation(tx)
    const known = await signingKey(tx, controllerId, instanceUid)
    if (known) return known
    const made = {
      public_key: fresh.publicKey,
      private_key: fresh.privateKey,
      controller_id: controllerId,
      instance_uid: instanceUid,
      pinned_by: null,
    }
    await addControllerKey(tx, made)
    return made
  })
  const signer = signerOf({ publicKey: row.public_key, privateKey: row.private_key ?? '' })
  return { controllerId, instanceUid: row.instance_uid, signer }
}

/** The trusted keys: this installation's own, and those that an admin adopted or reclaimed. */
export const ownKeys = async (session: Session, instanceUid: string): Promise<KnownKey[]> =>
  (await listControllerKeys(session))
    .filter((row) => row.instance_uid === instanceUid || row.pinned_by !== null)
    .map((row) => ({ publicKey: row.public_key, controllerId: row.controller_id, standing: 'own' }))

export const mayChangeControllers = (actor: Actor): void => requireGlobalAdmin(actor)
