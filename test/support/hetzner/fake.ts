/** One Hetzner Cloud project in memory: servers, primary IPs, SSH keys, firewalls, actions and the rate bucket. */
export const refusal = (status, code, message = code, details = null) => ({ status, body: { error: { code, message, details } } })

const locations = ['fsn1', 'nbg1', 'hel1', 'ash'].map((name, index) => ({
  id: index + 1,
  name,
  description: name,
  country: 'DE',
  city: name,
  latitude: 50,
  longitude: 10,
  network_zone: 'eu-central',
}))
const price = (type, hours = 1) => ({ net: `${hours * (type === 'cpx22' ? 0.03 : 0.01)}`, gross: '1' })
const types = ['cx23', 'cpx22', 'cax11'].map((name, index) => ({
  id: index + 1,
  name,
  description: name,
  cores: 2,
  memory: 4,
  disk: 40,
  deprecated: false,
  prices: locations.map((one) => ({
    location: one.name,
    price_hourly: price(name),
    price_monthly: price(name, 730),
    included_traffic: 0,
    price_per_tb_traffic: price(name),
  })),
  storage_type: 'local',
  cpu_type: 'shared',
  architecture: 'x86',
  locations: locations.map(({ id, name: where }) => ({ id, name: where, deprecation: null, recommended: true, available: true })),
}))
const images = ['ubuntu-24.04', 'debian-12'].map((name, index) => ({ id: index + 1, name, type: 'system', architecture: 'x86' }))
const pick = (all, key) => all.find(({ id, name }) => name === key || `${id}` === `${key}`)
const invalid = (name, message) => refusal(400, 'invalid_input', message, { fields: [{ name }] })

const selects = (selector, labels) => {
  const terms = selector.split(/,(?![^(]*\))/)
  if (terms.length > 1) return terms.every((term) => selects(term, labels))
  if (selector.startsWith('!')) return !(selector.slice(1) in labels)
  const [, key, value, list] = /^([\w./-]+)(?:==?(.*)| in \((.*)\))?$/.exec(selector)
  return key in labels && (value ?? labels[key]) === labels[key] && (list?.split(',').includes(labels[key]) ?? true)
}

/** Ids are unique across projects. */
let lastId = 100

export const fakeProject = () => {
  const held = { servers: new Map(), primary_ips: new Map(), ssh_keys: new Map(), firewalls: new Map(), actions: new Map() }
  let pending = []
  const add = (path, fields) => {
    const item = { id: ++lastId, created: new Date().toISOString(), labels: {}, ...fields }
    held[path].set(item.id, item)
    return item
  }
  const act = (command, server, finish) => {
    const error = fake.actionError?.(command, server) ?? null
    const fields = { command, started: new Date().toISOString(), finished: null, progress: 0, error: null }
    const action = { id: ++lastId, status: 'running', resources: [{ id: server.id, type: 'server' }], ...fields }
    held.actions.set(action.id, action)
    const run = () => (Object.assign(action, { status: error ? 'error' : 'success', progress: 100, error }), error || finish())
    pending.push({ at: Date.now() + fake.actionMs, run })
    return action
  }
  const newIp = (fields) =>
    add('primary_ips', {
      ip: '127.0.0.1',
      blocked: false,
      dns_ptr: [],
      protection: { delete: false },
      assignee_type: 'server',
      assignee_id: null,
      ...fields,
    })
  const drop = (server) => {
    held.servers.delete(server.id)
    for (const ip of [server.public_net.ipv4, server.public_net.ipv6].flatMap((one) => held.primary_ips.get(one?.id) ?? []))
      if (ip.auto_delete) held.primary_ips.delete(ip.id)
      else ip.assignee_id = null
  }
  const launch = ({ name, labels = {}, location = 'nbg1', server_type = 'cx23', public_net = {}, firewalls = [] }) => {
    const where = pick(locations, location)
    const server = add('servers', {
      name,
      labels,
      status: 'running',
      location: where,
      server_type: pick(types, server_type),
      public_net: { floating_ips: [], firewalls: firewalls.map(({ firewall }) => ({ id: firewall, status: 'applied' })) },
      protection: { delete: false, rebuild: false },
      image: null,
      iso: null,
      private_net: [],
      volumes: [],
      locked: false,
      rescue_enabled: false,
      primary_disk_size: 40,
      backup_window: null,
      outgoing_traffic: null,
      ingoing_traffic: null,
      included_traffic: null,
    })
    for (const type of ['ipv4', 'ipv6']) {
      const fields = { name: `${type}-${server.id}`, type, location: where, auto_delete: true, assignee_type: 'server' }
      const ip = public_net[`enable_${type}`] === false ? null : (held.primary_ips.get(public_net[type]) ?? newIp(fields))
      if (ip) ip.assignee_id = server.id
      server.public_net[type] = ip && {
        id: ip.id,
        ip: type === 'ipv4' ? ip.ip : '::1/128',
        blocked: false,
        dns_ptr: type === 'ipv4' ? '' : [],
      }
    }
    fake.peakMachines = Math.max(fake.peakMachines, held.servers.size)
    return server
  }
  /** A server counts in every state, and so does a primary IP of either version, assigned or not. */
  const overLimit = (path, more) => {
    if (held[path].size + more <= fake.limits[path]) return undefined
    const [message, name] =
      path === 'servers' ? ['server limit exceeded', 'server_limit'] : ['Primary IP limit exceeded', 'primary_ip_limit']
    return refusal(403, 'resource_limit_exceeded', message, { limits: [{ name }] })
  }
  const createServer = (body) => {
    if (!pick(types, body.server_type)) return invalid('server_type', 'unknown server type')
    if (fake.soldOut.includes(body.server_type)) return refusal(412, 'resource_unavailable')
    if (!pick(images, body.image)) return invalid('image', 'unknown image')
    if (held.primary_ips.get(body.public_net?.ipv4)?.assignee_id) return refusal(422, 'primary_ip_assigned')
    const { ssh_keys: keys = [], firewalls = [] } = body
    if (keys.some((key) => !pick([...held.ssh_keys.values()], key)) || firewalls.some(({ firewall }) => !held.firewalls.has(firewall)))
      return refusal(404, 'not_found')
    const newIps = ['ipv4', 'ipv6'].filter((type) => body.public_net?.[`enable_${type}`] !== false && !body.public_net?.[type])
    const exceeded = overLimit('servers', 1) ?? overLimit('primary_ips', newIps.length)
    if (exceeded) return exceeded
    const server = Object.assign(launch(body), { status: 'initializing' })
    fake.created++
    const action = act('create_server', server, () => (server.status = 'off'))
    const next_actions = [act('start_server', server, () => (server.status = 'running'))]
    return { status: 201, body: { server, action, next_actions, root_password: keys.length > 0 ? null : 'dummy-root-password' } }
  }
  const create = (path, body) => {
    const isTaken = (key) => key in body && [...held[path].values()].some((one) => one[key] === body[key])
    if (Object.values(body.labels ?? {}).some((value) => !/^(?:[a-z0-9](?:[\w.-]{0,61}[a-z0-9])?)?$/i.test(value)))
      return invalid('labels', 'invalid label')
    if (isTaken('name') || isTaken('public_key')) return refusal(409, 'uniqueness_error')
    if (path === 'servers') return createServer(body)
    if (path === 'primary_ips')
      return overLimit(path, 1) ?? { status: 201, body: { primary_ip: newIp({ ...body, location: pick(locations, body.location) }) } }
    const rules = (body.rules ?? []).map((rule) => ({ destination_ips: [], ...rule }))
    const more = path === 'firewalls' ? { rules, applied_to: [] } : { fingerprint: `${lastId}` }
    return { status: 201, body: { [path.slice(0, -1)]: add(path, { ...body, ...more }) } }
  }
  const remove = (path, item) => {
    if (item.protection?.delete) return refusal(423, 'protected')
    if (item.assignee_id) return refusal(422, 'must_be_unassigned')
    if (path === 'firewalls' && [...held.servers.values()].some(({ public_net }) => public_net.firewalls.some(({ id }) => id === item.id)))
      return refusal(422, 'resource_in_use')
    if (path !== 'servers') return (held[path].delete(item.id), { status: 204 })
    if (item.status === 'deleting') return refusal(423, 'locked')
    const action = act('delete_server', item, () => drop(item))
    item.status = 'deleting'
    if (fake.hidesDeleting) held.servers.delete(item.id)
    return { status: 200, body: { action } }
  }
  const list = (path, all, query) => {
    const [name, selector, page] = [query.get('name'), query.get('label_selector'), Number(query.get('page') ?? 1)]
    const size = Math.min(fake.pageSize, Number(query.get('per_page') ?? 25))
    const items = all.filter((one) => (name ?? one.name) === one.name && (!selector || selects(selector, one.labels)))
    const last = Math.max(1, Math.ceil(items.length / size))
    const totals = fake.hasTotals ? { last_page: last, total_entries: items.length } : { last_page: null, total_entries: null }
    const pagination = { page, per_page: size, previous_page: page - 1 || null, next_page: page < last ? page + 1 : null, ...totals }
    return { status: 200, body: { [path]: items.slice((page - 1) * size, page * size), meta: { pagination } } }
  }
  const route = ({ method, path: whole, query, body }) => {
    const [path, id] = whole.split('/')
    const stocked = (type) => ({
      ...type,
      locations: type.locations.map((one) => ({ ...one, available: !fake.soldOut.includes(type.name) })),
    })
    const fixed = { locations, server_types: types.map(stocked), images }[path]
    if (!fixed && !held[path]) return refusal(404, 'not_found')
    if (whole === 'actions')
      return {
        status: 200,
        body: {
          actions: query
            .getAll('id')
            .slice(0, 25)
            .map((one) => held.actions.get(Number(one))),
        },
      }
    if (id === undefined) return method === 'POST' ? create(path, body) : list(path, fixed ?? [...held[path].values()], query)
    const item = fixed ? pick(fixed, id) : held[path].get(Number(id))
    if (!item) return refusal(404, 'not_found')
    if (method === 'DELETE') return remove(path, item)
    return { status: 200, body: { [path.slice(0, -1)]: Object.assign(item, method === 'PUT' ? body : {}) } }
  }
  const fake = {
    ...held,
    launch,
    drop,
    actionMs: 0,
    actionError: undefined,
    /** A server reads as missing as soon as its delete action starts, and its addresses remain until that ends. */
    hidesDeleting: false,
    soldOut: [],
    limits: { servers: Infinity, primary_ips: Infinity },
    peakMachines: 0,
    pageSize: 50,
    hasTotals: true,
    created: 0,
    throttled: 0,
    /** Null: unlimited. Otherwise it refills at one request a second. */
    bucket: null,
    left: () => [held.servers.size, held.primary_ips.size, held.ssh_keys.size],
    answer(call) {
      const now = Date.now()
      for (const { at, run } of pending) if (at <= now) run()
      pending = pending.filter(({ at }) => at > now)
      const tokens = fake.bucket ? Math.min(3600, fake.bucket.tokens + (now - fake.bucket.at) / 1000) : 3600
      const left = tokens < 1 ? tokens : tokens - 1
      if (fake.bucket) fake.bucket = { tokens: left, at: now }
      if (tokens < 1) fake.throttled++
      const headers = {
        'content-type': 'application/json',
        'ratelimit-limit': '3600',
        'ratelimit-remaining': `${Math.floor(left)}`,
        'ratelimit-reset': `${Math.ceil(now / 1000 + 3600 - left)}`,
      }
      return { headers, ...structuredClone(tokens < 1 ? refusal(429, 'rate_limit_exceeded') : route(call)) }
    },
  }
  return fake
}

export const callOf = (method, url, body) => ({
  method,
  path: url.pathname.replace('/v1/', ''),
  query: url.searchParams,
  body: body ? JSON.parse(body) : undefined,
})
