/** Checks at startup that every Swarm with releases of this controller is either configured or explicitly abandoned. */
import { auditOperator } from '../../engine/operator-audit.ts'
import { resolveAbout, systemActor } from '../../engine/record.ts'
import { classifySwarm, strandedText, type OwnedSwarm } from '../../model/swarm/dropped-swarms.ts'
import { swarmScope } from '../../model/swarm/unit.ts'
import { ownedSwarms, saveOwnedSwarm } from '../../store/swarm/owned-releases.ts'
import { openPruneRemovals } from '../../store/swarm/removals.ts'
import type { Tx } from '../../store/store.ts'
import { backendOf, endFindings, openFindings } from '../sweep/watch.ts'
import type { LoopContext } from './context.ts'
import { PruneSettingsError } from './options.ts'
import type { Swarms } from './swarm-place.ts'

/** Its removals stay open: if the Swarm returns, only they can restore the services that they scaled down. */
const abandon = async (tx: Tx, controllerId: string, one: OwnedSwarm): Promise<void> => {
  const place = { controllerId, clusterId: one.clusterId }
  const removals = (await openPruneRemovals(tx, place)).map(({ id }) => id)
  await saveOwnedSwarm(tx, controllerId, { ...one, releases: [] })
  await endFindings(tx, [...(await openFindings(tx, place)).keys()])
  await resolveAbout(tx, 'controller', [backendOf(place).name])
  await resolveAbout(tx, 'prune', removals)
  const body = { action: 'swarm-abandon', controllerId, ...one, removals }
  await auditOperator(tx, { name: systemActor }, { project: null, scope: swarmScope(one.clusterId) }, body)
}

/**
 * Contacts the Swarms only if one seems to be missing, since it may just have been renamed.
 * @param abandoned cluster ids, or former names in the settings
 * @throws PruneSettingsError before anything is abandoned
 */
export const requireOwnedSwarms = async (
  { store, controllerId, log }: LoopContext,
  swarms: Swarms,
  abandoned: readonly string[],
): Promise<void> => {
  const owned = await store.read((session) => ownedSwarms(session, controllerId))
  const isNamed = (one: OwnedSwarm): boolean => abandoned.includes(one.clusterId) || abandoned.includes(one.name)
  const standing = (one: OwnedSwarm) => classifySwarm(one, swarms.clusterIds())
  if (owned.some((one) => isNamed(one) || standing(one) === 'dropped'))
    await Promise.all([...swarms.clusterIds().keys()].map((name) => swarms.find(name)))
  const refused = owned.filter((one) => standing(one) === 'dropped' && !isNamed(one))
  if (refused.length > 0) {
    const silent = swarms.views().filter((one) => one.clusterId === null)
    const doubts = silent.map(({ name, error }) => `"${name}" may be that Swarm, but is unreachable: ${error}`)
    throw new PruneSettingsError([...refused.map(strandedText), ...doubts].join('; '))
  }
  const leaving = owned.filter((one) => standing(one) !== 'kept' && isNamed(one))
  for (const one of leaving) {
    await store.write((tx) => abandon(tx, controllerId, one))
    log.warn({ swarm: one.clusterId, releases: one.releases }, 'Swarm abandoned; its releases are left unchanged')
  }
  for (const given of abandoned)
    if (!leaving.some(({ name, clusterId }) => given === name || given === clusterId))
      log.warn({ swarm: given }, '--abandon has no effect: that Swarm is still configured or has no known releases')
}
