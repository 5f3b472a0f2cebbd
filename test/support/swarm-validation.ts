/**
 * What the fake Swarm refuses in a service spec, modelled on swarmkit's control API and on the responses of Engine 20.10.24.
 * `test/swarm/apply/pairs.test.ts` compares it with a real Engine.
 */
export type Refusal = [status: number, code: string, text: string]

const invalid = (text: string): Refusal => [400, 'InvalidArgument', text]
const isIngress = (port) => (port.PublishMode || 'ingress') === 'ingress'
const portsOf = (spec) => spec.EndpointSpec?.Ports ?? []
const samePort = (a, b) => a.PublishedPort > 0 && a.PublishedPort === b.PublishedPort && (a.Protocol || 'tcp') === (b.Protocol || 'tcp')

const constraintRefusal = (text: string): Refusal | undefined => {
  const operator = ['==', '!='].find((one) => text.includes(one))
  if (operator === undefined) return [500, 'Unknown', 'constraint expected one operator from ==, !=']
  const key = text.slice(0, text.indexOf(operator)).trim()
  const value = text.slice(text.indexOf(operator) + 2).trim()
  if (!/^[a-z_][\w.-]+$/i.test(key)) return [500, 'Unknown', `key '${key}' is invalid`]
  if (value === '' || /[,@=<>~!"']/.test(value)) return [500, 'Unknown', `value '${value}' is invalid`]
}

/** Knows only plain placeholders and string literals. */
const isBadTemplate = (text = '') =>
  text.replaceAll(/\{\{ *(\.(Service\.(ID|Name)|Node\.(ID|Hostname)|Task\.(ID|Name|Slot))|"[^"]*") *\}\}/g, '').includes('{{')

const taskRefusal = ({ ContainerSpec: container = {}, Resources = {}, RestartPolicy = {}, Placement = {} }): Refusal | undefined => {
  for (const { NanoCPUs = 0, MemoryBytes = 0 } of [Resources.Limits ?? {}, Resources.Reservations ?? {}]) {
    if (NanoCPUs !== 0 && NanoCPUs < 1e6) return invalid('invalid cpu value')
    if (MemoryBytes !== 0 && MemoryBytes < 4 << 20) return invalid('invalid memory value')
  }
  if (RestartPolicy.Delay < 0 || RestartPolicy.Window < 0) return invalid('TaskSpec: restart-delay cannot be negative')
  const constraint = (Placement.Constraints ?? []).map(constraintRefusal).find(Boolean)
  if (constraint) return constraint
  if ([...(container.Secrets ?? []), ...(container.Configs ?? [])].some((one) => one.File?.Name === ''))
    return invalid('malformed file reference')
  const mounts = (container.Mounts ?? []).flatMap((one) => [one.Source, one.Target])
  if ([container.Hostname, ...(container.Env ?? []), ...mounts].some(isBadTemplate)) return invalid('expanding failed')
  if (/\s|:$|[A-Z][^/]*:[^/]*$/.test(container.Image?.split('@')[0] ?? '')) return invalid('ContainerSpec: not a valid repository/tag')
  const { Interval, Timeout, StartPeriod } = container.Healthcheck ?? {}
  if ([Interval, Timeout, StartPeriod].some((time) => time && time < 1e6)) return invalid('ContainerSpec: HealthConfig is less than 1ms')
}

/**
 * @param before the spec that an update replaces
 * @param others the specs of all other services
 */
export const serviceRefusal = (spec, before, others): Refusal | undefined => {
  const task = taskRefusal(spec.TaskTemplate ?? {})
  if (task) return task
  if (spec.UpdateConfig?.Delay < 0 || spec.UpdateConfig?.Monitor < 0) return invalid('TaskSpec: update-delay cannot be negative')
  const ports = portsOf(spec)
  if (spec.EndpointSpec?.Mode === 'dnsrr' && ports.some(isIngress)) return invalid('EndpointSpec: ingress mode with dnsrr mode')
  if (ports.some((port, index) => ports.slice(0, index).some((one) => samePort(port, one))))
    return invalid('EndpointSpec: duplicate published ports provided')
  if (spec.TaskTemplate?.Networks?.some((one) => one.Target === 'ingress')) return invalid('attached to the ingress network')
  for (const other of others)
    if (portsOf(other).some((used) => ports.some((port) => samePort(port, used) && (isIngress(port) || isIngress(used)))))
      return invalid(`port is already in use by service '${other.Name}'`)
  const modeOf = (one) => Object.keys(one.Mode ?? {})[0] ?? 'Replicated'
  if (before && modeOf(before) !== modeOf(spec)) return [501, 'Unimplemented', 'service mode change is not allowed']
}

/** The node that a `node.id` constraint selects, by its number. */
export const selectedNode = ({ TaskTemplate }): number | undefined =>
  Number(/node\.id *== *node(\d+)/.exec(String(TaskTemplate?.Placement?.Constraints))?.[1]) || undefined

const withoutNodeId = ({ Constraints = [], ...rest } = {}) => ({
  ...rest,
  Constraints: Constraints.filter((one) => !one.startsWith('node.id')),
})

/** Swarm replaces a service's tasks when this changes, or when `node.id` excludes their node. The order of a list counts. */
export const taskShape = ({ TaskTemplate, EndpointSpec }): string =>
  JSON.stringify(
    [{ ...TaskTemplate, Runtime: undefined, Placement: withoutNodeId(TaskTemplate?.Placement) }, EndpointSpec],
    (_key, value) =>
      value?.constructor === Object ? Object.fromEntries(Object.entries(value).toSorted(([a], [b]) => (a < b ? -1 : 1))) : value,
  )
