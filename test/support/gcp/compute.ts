/** One project of Compute Engine in memory. A change starts an operation, which takes `delayMs` and can be made to fail. */
import { randomBytes } from 'node:crypto'

export const project = 'test-project'
export const zones = ['us-central1-a', 'us-central1-b', 'us-central1-c', 'europe-west1-b', 'europe-west1-c']
const withLocalSsd = ['c3-standard-4-lssd', 'a2-ultragpu-1g', 'a3-highgpu-8g', 'z3-highmem-88']
const types = [
  ...withLocalSsd,
  'a2-highgpu-1g',
  'e2-micro',
  'e2-medium',
  'n2d-standard-2',
  't2a-standard-1',
  'g2-standard-4',
  'n4-standard-2',
]
const families = ['ubuntu-2404-lts-amd64', 'ubuntu-2404-lts-arm64', 'ubuntu-2204-lts']

export const refusal = (code, reason, message) => ({
  status: code,
  body: { error: { code, message, errors: [{ message, domain: 'global', reason }] } },
})
export const notFound = (path) => refusal(404, 'notFound', `The resource '${path}' was not found`)
const invalid = (field, value, why) => refusal(400, 'invalid', `Invalid value for field '${field}': '${value}'. ${why}`)
const stale = refusal(412, 'conditionNotMet', 'Supplied fingerprint does not match current fingerprint.')
const ok = (body) => ({ status: 200, body })
const last = (url) => url.split('/').at(-1)
/** URL-safe, because gcloud decodes a fingerprint and sends it back in that alphabet. */
const fingerprint = () => randomBytes(9).toString('base64url')
const badLabel = (labels = {}) =>
  Object.entries(labels).find(([key, value]) => !/^[a-z][a-z0-9_-]{0,62}$/.test(key) || !/^[a-z0-9_-]{0,63}$/.test(value))

const regionOf = (zone) => last(zone).slice(0, -2)
/** What an instance takes of each quota. A stopped one releases its vCPUs and its ephemeral address. */
const demandOf = ({ machineType = '', networkInterfaces = [], status }) => {
  if (status === 'TERMINATED') return { INSTANCES: 1 }
  const [, family = '', count = 2] = /^(\w+)-(?:\w+-(\d+))?/.exec(last(machineType)) ?? []
  return {
    INSTANCES: 1,
    [/^(?:e2|n1)$/.test(family) ? 'CPUS' : `${family.toUpperCase()}_CPUS`]: Number(count),
    CPUS_ALL_REGIONS: Number(count),
    IN_USE_ADDRESSES: networkInterfaces.flatMap(({ accessConfigs = [] }) => accessConfigs).length,
  }
}

const matcher = (filter) => {
  if (!filter) return () => true
  const [, key, value] = /^labels\.(\w+)(?::\*| = "(.*)")$/.exec(filter) ?? []
  if (key) return ({ labels = {} }) => (value === undefined ? key in labels : labels[key] === value)
  const [, pattern] = /^name eq (\S+)$/.exec(filter) ?? []
  return pattern && (({ name }) => new RegExp(`^(?:${pattern})$`).test(name))
}

export const fakeCompute = (origin = 'https://www.googleapis.com') => {
  const root = `projects/${project}`
  const link = (path) => `${origin}/compute/v1/${path}`
  const [instances, disks, firewalls, operations, byRequestId, byLink] = Array.from({ length: 6 }, () => new Map())
  const stores = { instances, disks }
  let serial = 0n
  const newId = () => String(2n ** 62n + ++serial)
  let peakMachines = 0
  const fake = {
    instances,
    disks,
    firewalls,
    /** The status that each instance's guard has reported. */
    reports: new Map(),
    delayMs: 0,
    /** Zones that aggregated listings cannot reach. */
    unreachable: new Set<string>(),
    /** Returns the `[status, code]` with which an operation ends, or nothing if it succeeds. */
    failure: (_type, _zone): [number, string] | undefined => undefined,
    created: 0,
    /** The enforced organization policies, such as `requireOsLogin`. */
    constraints: new Set<string>(),
    networks: new Set(['default']),
    /** Limits by metric, the same in every region. */
    quotas: { CPUS: 24, N2D_CPUS: 24, INSTANCES: 24, IN_USE_ADDRESSES: 8, SSD_TOTAL_GB: 500 },
    /** Whether instances count against `quotas`. */
    countsUsage: false,
    /** A free trial. */
    useNewAccount() {
      fake.countsUsage = true
      Object.assign(fake.quotas, { CPUS: 8, N2D_CPUS: 8, CPUS_ALL_REGIONS: 12, IN_USE_ADDRESSES: 4 })
    },
    peakMachines: () => peakMachines,
  }

  const isGlobal = (metric) => metric === 'CPUS_ALL_REGIONS'
  const usageOf = (metric, region) =>
    [...instances.values()]
      .filter((one) => fake.countsUsage && (isGlobal(metric) || regionOf(one.zone) === region))
      .reduce((sum, one) => sum + (demandOf(one)[metric] ?? 0), 0)
  const overQuota = (region, body) => {
    const exceeds = ([metric, amount]) => usageOf(metric, region) + amount > (fake.quotas[metric] ?? Infinity)
    const [metric] = Object.entries(demandOf(body)).find(exceeds) ?? []
    if (!fake.countsUsage || !metric) return undefined
    const where = isGlobal(metric) ? 'globally' : `in region ${region}`
    return refusal(403, 'quotaExceeded', `Quota '${metric}' exceeded.  Limit: ${fake.quotas[metric]}.0 ${where}.`)
  }
  const quotasIn = (region) =>
    Object.entries(fake.quotas).flatMap(([metric, limit]) => (isGlobal(metric) ? [] : [{ metric, limit, usage: usageOf(metric, region) }]))

  const operation = (type, zone, target, finish, undo = () => {}) => {
    const name = `operation-${newId()}`
    const selfLink = link(`${root}/${zone ? `zones/${zone}` : 'global'}/operations/${name}`)
    const about = {
      operationType: type,
      targetId: target.id,
      targetLink: target.selfLink,
      ...(zone && { zone: link(`${root}/zones/${zone}`) }),
    }
    const body = { kind: 'compute#operation', id: newId(), name, status: 'RUNNING', selfLink, ...about }
    const end = () => {
      const [status, code] = fake.failure(type, zone) ?? []
      if (code) Object.assign(body, { httpErrorStatusCode: status, error: { errors: [{ code, message: `${code} in ${zone}.` }] } })
      ;(code ? undo : finish)()
      body.status = 'DONE'
    }
    const first = { ...body }
    operations.set(name, body)
    if (fake.delayMs === 0) end()
    else setTimeout(end, fake.delayMs).unref()
    return ok(first)
  }

  const put = (collection, zone, { name, ...fields }) => {
    const place = `${root}/zones/${zone}`
    const own = { id: newId(), name, zone: link(place), selfLink: link(`${place}/${collection}/${name}`), labelFingerprint: fingerprint() }
    const item = { ...fields, ...own, kind: `compute#${collection.slice(0, -1)}`, creationTimestamp: new Date().toISOString() }
    stores[collection].set(item.id, item)
    byLink.set(item.selfLink, item)
    return item
  }
  const drop = (item) => {
    if (!instances.delete(item.id) && !disks.delete(item.id)) return
    byLink.delete(item.selfLink)
    for (const { source, autoDelete } of item.disks ?? []) {
      const disk = byLink.get(source)
      if (disk) disk.users = []
      if (disk && autoDelete) drop(disk)
    }
  }
  const lookUp = (collection, zone, key) => {
    const item = stores[collection].get(key) ?? byLink.get(link(`${root}/zones/${zone}/${collection}/${key}`))
    return item && last(item.zone) === zone ? item : undefined
  }
  /** Adds an instance and its disks without any check. */
  const add = (zone, body) => {
    const nic = ({ accessConfigs = [], ...rest }) => ({
      ...rest,
      networkIP: '127.0.0.2',
      accessConfigs: accessConfigs.map((one) => ({ ...one, natIP: '127.0.0.1' })),
    })
    const instance = put('instances', zone, {
      ...body,
      status: 'RUNNING',
      networkInterfaces: (body.networkInterfaces ?? []).map(nic),
      tags: { ...body.tags, fingerprint: fingerprint() },
      metadata: { ...body.metadata, fingerprint: fingerprint() },
    })
    instance.disks = (body.disks ?? []).map(({ initializeParams: { diskName = body.name, labels, description }, ...rest }) => ({
      ...rest,
      source: put('disks', zone, { name: diskName, labels, description, status: 'READY', users: [instance.selfLink] }).selfLink,
    }))
    peakMachines = Math.max(peakMachines, instances.size)
    return instance
  }

  const insert = (zone, body) => {
    const [{ initializeParams: boot }] = body.disks
    const [label] = badLabel(body.labels) ?? badLabel(boot.labels) ?? []
    const type = last(body.machineType)
    if (![body.name, boot.diskName ?? body.name].every((name) => /^[a-z][a-z0-9-]{0,62}$/.test(name)))
      return invalid('resource.name', body.name, 'Must be a match of regex.')
    if (label) return invalid('resource.labels', label, 'Label violates format constraints.')
    if (!types.includes(type))
      return invalid('resource.machineType', body.machineType, `Machine type with name '${type}' does not exist in zone '${zone}'.`)
    if (!families.includes(last(boot.sourceImage))) return notFound(boot.sourceImage)
    if (type.startsWith('g2') && body.scheduling?.onHostMaintenance !== 'TERMINATE')
      return refusal(400, 'badRequest', 'Instances with guest accelerators do not support live migration.')
    if (type.startsWith('n4') && boot.diskType?.includes('/pd-')) return refusal(400, 'badRequest', 'The disk type cannot be used by n4.')
    // The rule is from gcloud's help for --discard-local-ssds-at-termination-timestamp. The message is ours.
    const { instanceTerminationAction, maxRunDuration, onInstanceStopAction } = body.scheduling ?? {}
    const mustDiscard = withLocalSsd.includes(type) && instanceTerminationAction === 'STOP' && maxRunDuration
    if (mustDiscard ? !onInstanceStopAction?.discardLocalSsd : onInstanceStopAction)
      return invalid('resource.scheduling.onInstanceStopAction', '', 'Required for a timed stop with local SSDs, and allowed only then.')
    const violations = {
      requireOsLogin: body.metadata?.items.some(({ key, value }) => key === 'enable-oslogin' && value === 'FALSE'),
      requireShieldedVm: !body.shieldedInstanceConfig?.enableSecureBoot,
      vmExternalIpAccess: body.networkInterfaces?.[0].accessConfigs?.length > 0,
    }
    const violated = [...fake.constraints].find((name) => violations[name])
    if (violated) return refusal(412, 'conditionNotMet', `Constraint constraints/compute.${violated} violated for project ${root}.`)
    if (lookUp('instances', zone, body.name)) return refusal(409, 'alreadyExists', `The resource '${body.name}' already exists`)
    const exceeded = overQuota(regionOf(zone), body)
    if (exceeded) return exceeded
    const instance = Object.assign(add(zone, body), { status: 'PROVISIONING' })
    fake.created++
    return operation(
      'insert',
      zone,
      instance,
      () => (instance.status = 'RUNNING'),
      () => drop(instance),
    )
  }

  const remove = (zone, item) => {
    if (item.deletionProtection) return invalid('resource.deletionProtection', 'true', "Resource cannot be deleted if it's protected.")
    if (item.users?.length > 0)
      return refusal(400, 'resourceInUseByAnotherResource', `The disk is already being used by '${item.users[0]}'`)
    const { status } = item
    item.status = item.kind === 'compute#disk' ? 'DELETING' : 'STOPPING'
    return operation(
      'delete',
      zone,
      item,
      () => drop(item),
      () => (item.status = status),
    )
  }

  const update = (zone, item, verb, body) => {
    const field = verb.slice(3).toLowerCase()
    if (field === 'labels' ? body.labelFingerprint !== item.labelFingerprint : body.fingerprint !== item[field].fingerprint) return stale
    if (badLabel(body.labels)) return invalid('labels', '', 'Label violates format constraints.')
    const next = field === 'labels' ? { ...body, labelFingerprint: fingerprint() } : { [field]: { ...body, fingerprint: fingerprint() } }
    return operation(verb, zone, item, () => Object.assign(item, next))
  }

  /** Pages by id, so that a deletion between two pages skips nothing. Of a `fields` mask it honours the list of a resource's fields. */
  const aggregated = (collection, query) => {
    const matches = matcher(query.get('filter'))
    if (!matches) return invalid('filter', query.get('filter'), 'Invalid list filter expression.')
    if (fake.unreachable.size > 0 && query.get('returnPartialSuccess')?.toLowerCase() !== 'true')
      return refusal(503, 'backendError', 'A zone is unavailable.')
    const [after, size] = [query.get('pageToken') ?? '', Number(query.get('maxResults') ?? 500)]
    const rest = [...stores[collection].values()].filter((one) => one.id > after && !fake.unreachable.has(last(one.zone)) && matches(one))
    const mask = new RegExp(`/${collection}\\((.*)\\)`)
      .exec(query.get('fields') ?? '')?.[1]
      .replace(/\(.*?\)/g, '')
      .split(',')
    const shown = (one) => (mask ? Object.fromEntries(Object.entries(one).filter(([key]) => mask.includes(key))) : one)
    const page = Map.groupBy(rest.slice(0, size), (one) => last(one.zone))
    const scope = (zone) => (page.has(zone) ? { [collection]: page.get(zone).map(shown) } : { warning: { code: 'NO_RESULTS_ON_PAGE' } })
    return ok({
      kind: `compute#${collection.slice(0, -1)}AggregatedList`,
      items: Object.fromEntries(zones.map((zone) => [`zones/${zone}`, scope(zone)])),
      ...(rest.length > size && { nextPageToken: rest[size - 1].id }),
      ...(fake.unreachable.size > 0 && { unreachables: [...fake.unreachable].map((zone) => `zones/${zone}`) }),
    })
  }

  const firewall = (method, path, name, body) => {
    if (method === 'GET') return firewalls.has(name) ? ok(firewalls.get(name)) : notFound(path)
    if (firewalls.has(body.name)) return refusal(409, 'alreadyExists', `The resource '${body.name}' already exists`)
    const rule = { ...body, kind: 'compute#firewall', id: newId(), selfLink: link(`${path}/${body.name}`) }
    firewalls.set(body.name, rule)
    return operation('insertFirewall', null, rule, () => {})
  }

  const zoneOf = (name) => ({ kind: 'compute#zone', name, status: 'UP', selfLink: link(`${root}/zones/${name}`) })
  const route = (method, path, query, body) => {
    const family = /^projects\/ubuntu-os-cloud\/global\/images\/family\/(.*)/.exec(path)?.[1]
    if (family)
      return families.includes(family) ? ok({ kind: 'compute#image', name: `${family}-v1`, selfLink: link(path) }) : notFound(path)
    const [, id, area, ...parts] = path.split('/')
    if (id !== project) return notFound(`projects/${id}`)
    if (area === 'aggregated') return aggregated(parts[0], query)
    if (area === 'zones' && parts.length === 0) return ok({ kind: 'compute#zoneList', items: zones.map(zoneOf) })
    if (area === 'regions' && parts.length === 1) return ok({ kind: 'compute#region', quotas: quotasIn(parts[0]) })
    if (parts.at(-2)?.endsWith('networks')) return fake.networks.has(parts.at(-1)) ? ok({ kind: 'compute#network' }) : notFound(path)
    const zone = area === 'zones' ? parts.shift() : null
    const [collection, key, verb] = parts
    if (zone !== null && !zones.includes(zone)) return invalid('zone', zone, 'Unknown zone.')
    if (collection === undefined) return ok(zoneOf(zone))
    // Like the real one, `wait` may return before the operation is done.
    if (collection === 'operations') return operations.has(key) ? ok(operations.get(key)) : notFound(path)
    if (collection === 'firewalls') return firewall(method, path, key, body)
    if (!stores[collection]) return notFound(path)
    if (method === 'POST' && key === undefined) return insert(zone, body)
    const item = lookUp(collection, zone, key)
    if (!item) return notFound(`${root}/zones/${zone}/${collection}/${key}`)
    if (verb === 'getGuestAttributes')
      return fake.reports.has(item.id) ? ok({ kind: 'compute#guestAttributes', variableValue: fake.reports.get(item.id) }) : notFound(path)
    if (method === 'GET') return ok(item)
    return method === 'DELETE' ? remove(zone, item) : update(zone, item, verb, body)
  }

  const answer = ({ method, path, query, body }) => {
    const requestId = query.get('requestId')
    if (requestId !== null && !/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(requestId)) return invalid('requestId', requestId, '')
    if (byRequestId.has(requestId)) return ok(operations.get(byRequestId.get(requestId)))
    const result = route(method, path, query, body)
    if (requestId !== null && result.status === 200) byRequestId.set(requestId, result.body.name)
    return result
  }
  return Object.assign(fake, { answer, add, drop, forgetRequests: () => byRequestId.clear() })
}
