/** From the objects of a release to what an Engine takes: names of networks, configs and secrets become ids, contents become text. */
import type { ConfigReference, FileObjectSpec, NetworkSpec, SecretReference, ServiceSpec } from '../../model/prune/swarm/types.ts'
import type { FileSpec, NamedSpec } from '../../providers/swarm/index.ts'

/** Of each kind the Swarm's ids by names: of what was made, and of what is external. */
export interface Ids {
  network: Map<string, string>
  config: Map<string, string>
  secret: Map<string, string>
}

/** The Engine is asked to refuse a second one of the name: else it makes two. */
export const networkSpec = (one: NetworkSpec): NamedSpec => ({ ...one, CheckDuplicate: true })

export const fileSpec = ({ Data: data, ...rest }: FileObjectSpec): FileSpec => ({
  ...rest,
  ...(rest.Driver === undefined && { Data: Buffer.from(data.reveal()).toString('base64') }),
})

/** What has no id here is a network that every node has by itself. */
export const serviceSpec = (one: ServiceSpec, ids: Ids): NamedSpec => {
  const { ContainerSpec: container } = one.TaskTemplate
  const secrets = (container.Secrets ?? []).map((each: SecretReference) => ({ ...each, SecretID: ids.secret.get(each.SecretName) ?? '' }))
  const configs = (container.Configs ?? []).map((each: ConfigReference) => ({ ...each, ConfigID: ids.config.get(each.ConfigName) ?? '' }))
  return {
    ...one,
    TaskTemplate: {
      ...one.TaskTemplate,
      ContainerSpec: { ...container, Secrets: secrets, Configs: configs },
      Networks: one.TaskTemplate.Networks.map((each) => ({ ...each, Target: ids.network.get(each.Target) ?? each.Target })),
    },
  }
}
