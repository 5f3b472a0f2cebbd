/** The job service that carries a request to nodes: its spec, how it is recognized later, and how its output is parsed. */
import { parseJson } from '../../lib/mapping.ts'
import { isNodeVolume } from '../model/sweep/node-volumes.ts'
import { fieldsOf } from '../model/records.ts'
import type { NamedSpec } from '../docker/index.ts'
import { isSigned, type Signer } from '../records/keys.ts'
import type { RecordsContext } from '../records/write.ts'
import { type JobOrder, type NodeReply, type NodeReport, programText } from './on-node.ts'

/** Its value is the controller's signature of the Swarm's id and the job's name. */
export const jobLabel = 'leasehold.volume-job'
const socket = '/var/run/docker.sock'

export const jobName = (nonce: string): string => `leasehold-volumes-${nonce}`
const labelText = (clusterId: string, name: unknown): string => JSON.stringify([jobLabel, clusterId, name])

/** @param except the ids of the nodes to skip, since placement constraints cannot express "one of these" */
export const jobSpec = (order: JobOrder, signer: Signer, image: string, except: readonly string[]): NamedSpec => {
  const text = JSON.stringify(order)
  const name = jobName(order.nonce)
  return {
    Name: name,
    Labels: { [jobLabel]: signer.sign(labelText(order.clusterId, name)) },
    Mode: { GlobalJob: {} },
    TaskTemplate: {
      ContainerSpec: {
        Image: image,
        Command: ['node', '-e', programText(), '--'],
        Args: [socket, text, signer.sign(text), signer.publicKey],
        Env: ['NODE_ID={{.Node.ID}}'],
        User: '0',
        ReadOnly: true,
        CapabilityDrop: ['ALL'],
        StopSignal: 'SIGKILL',
        Healthcheck: { Test: ['NONE'] },
        Mounts: [{ Type: 'bind', Source: socket, Target: socket }],
      },
      RestartPolicy: { Condition: 'none' },
      Placement: { Constraints: except.map((id) => `node.id!=${id}`) },
      // The reply is read from the log, whatever driver the node uses otherwise.
      LogDriver: { Name: 'json-file' },
    },
  }
}

/** Checks the signature: neither the name nor a copied label proves ownership. */
export const isManagedJob = (spec: unknown, { clusterId, trustedKeys }: Pick<RecordsContext, 'clusterId' | 'trustedKeys'>): boolean => {
  const { Name: name, Labels: labels } = fieldsOf(spec)
  const signature = fieldsOf(labels)[jobLabel]
  return typeof signature === 'string' && trustedKeys.some(({ publicKey }) => isSigned(labelText(clusterId, name), signature, publicKey))
}

const isDeletion = (value: unknown): value is NodeReport['deletions'][number] => {
  const { name, outcome } = fieldsOf(value)
  return typeof name === 'string' && ['accepted', 'gone', 'blocked', 'changed'].some((kind) => kind === fieldsOf(outcome)['kind'])
}

/** @returns null if the log has no complete reply to this request */
export const replyIn = (log: string, nonce: string): NodeReply | null => {
  const base64 = [...log.matchAll(new RegExp(`${nonce}:([A-Za-z0-9+/=]+);`, 'g'))].map((match) => match[1]).join('')
  const { error, report } = fieldsOf(parseJson(Buffer.from(base64, 'base64').toString()))
  if (typeof error === 'string') return { error }
  const { volumes, deletions } = fieldsOf(report)
  const whole = Array.isArray(volumes) && volumes.every(isNodeVolume) && Array.isArray(deletions) && deletions.every(isDeletion)
  return whole ? { report: { volumes, deletions } } : null
}
