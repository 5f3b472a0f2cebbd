/** Converts a release's objects to Engine requests: names of networks, configs and secrets become ids, and contents become base64. */
import type { ConfigReference, FileObjectSpec, NetworkSpec, SecretReference, ServiceSpec } from '../model/objects/types.ts'
import type { FileSpec, NamedSpec } from '../docker/index.ts'

/** The Swarm's ids by name, for both created and external objects. */
export interface Ids {
  network: Map<string, string>
  config: Map<string, string>
  secret: Map<string, string>
}

/** Without `CheckDuplicate`, the Engine would create a second network with the same name. */
export const networkSpec = (one: NetworkSpec): NamedSpec => ({ ...one, CheckDuplicate: true })

export const fileSpec = ({ Data: data, ...rest }: FileObjectSpec): FileSpec => ({
  ...rest,
  ...(rest.Driver === undefined && { Data: Buffer.from(data.reveal()).toString('base64') }),
})

/** A network without an id here is predefined on every node. */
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
