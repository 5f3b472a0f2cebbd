/** Operator requests about the volumes of pruned releases. Any replica answers them from the database. */
import type { Actor } from '../../engine/actor.ts'
import { auditOperator } from '../../engine/operator-audit.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { acknowledge, isComplete, isCovered } from '../model/sweep/coverage.ts'
import { nodeText } from '../model/sweep/facts.ts'
import { swarmScope } from '../../model/swarm/unit.ts'
import { listCoverage, lockCoverage, saveCoverage, type VolumeCoverage } from '../../store/swarm/volumes.ts'
import type { LoopContext } from '../loop/context.ts'
import type * as api from '../wire.ts'

export type VolumeCoverageView = api.Internal<api.VolumeCoverageView>

export interface VolumeService {
  /** Newest first. Without a release, lists the open removals; with one, all its removals. */
  list(release?: string): Promise<VolumeCoverageView[]>
  /**
   * Acknowledges that a release's volumes on a departed or inaccessible node will not be checked. It deletes nothing, and is audited. `node` is
   * an id, or a hostname that only one open row has.
   * @throws LeaseholdError not_found, bad_request
   */
  acknowledge(actor: Actor, request: { release: string; node: string; reason: string }): Promise<VolumeCoverageView>
}

const viewOf = (one: VolumeCoverage): VolumeCoverageView => ({ ...one, complete: isComplete(one.nodes) })

export const createVolumeService = ({ store, controllerId }: Pick<LoopContext, 'store' | 'controllerId'>): VolumeService => ({
  list: async (release) => (await store.read((session) => listCoverage(session, controllerId, release))).map(viewOf),
  acknowledge: (actor, { release, node, reason }) =>
    store.write(async (tx) => {
      const open = (await listCoverage(tx, controllerId))
        .filter((one) => one.release === release)
        .flatMap(({ removalId, nodes }) => nodes.filter((row) => !isCovered(row)).map((row) => ({ ...row, removalId })))
      const named = open.filter((row) => row.nodeId === node || row.hostname === node)
      if (named.length > 1)
        throw new LeaseholdError(
          'bad_request',
          `several nodes are named ${node}: specify one by id (${named.map((row) => row.nodeId).join(', ')})`,
        )
      const [row] = named
      const before = row && (await lockCoverage(tx, row.removalId))
      if (row === undefined || before === undefined) {
        const others = open.map((one) => nodeText({ id: one.nodeId, hostname: one.hostname })).join(', ')
        const hint = others === '' ? '"leasehold swarm volumes" lists the pending nodes' : `it is waiting for ${others}`
        throw new LeaseholdError('not_found', `no removal of "${release}" is waiting for node "${node}"; ${hint}`)
      }
      const said = acknowledge(before.nodes, row.nodeId, { by: actor.name, reason })
      if (!said.ok) throw new LeaseholdError('bad_request', said.why)
      const after = { ...before, nodes: said.rows }
      await saveCoverage(tx, after)
      const body = { action: 'volumes-acknowledge', release, node: row.nodeId, hostname: row.hostname, volumes: row.left, reason }
      await auditOperator(tx, actor, { project: null, scope: swarmScope(before.clusterId), removalId: before.removalId }, body)
      return viewOf(after)
    }),
})
