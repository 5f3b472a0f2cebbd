/** Seeded pairs of stack files: a valid one, and the same after a few random edits. */
import fc from 'fast-check'

export const baseService = (image: string) => ({
  image,
  command: ['sleep', '3600'],
  stop_signal: 'SIGKILL',
  environment: {},
  deploy: { replicas: 1, update_config: { parallelism: 0, monitor: '10ms' } },
})

const deploy = (more: object) => (service) => Object.assign(service.deploy, more)
const set = (more: object) => (service) => Object.assign(service, structuredClone(more))

/** Edits of one service that Swarm always rejects, with a part of the plan's reason. */
export const rejectedEdits = {
  'a change of mode': [deploy({ mode: 'global', replicas: undefined }), 'cannot change the mode from replicated to global: rename'],
  'a constraint without an operator': [deploy({ placement: { constraints: ['node.role=manager'] } }), 'use KEY==VALUE'],
  'a constraint with a list': [deploy({ placement: { constraints: ['node.labels.zone==a,b'] } }), 'use KEY==VALUE'],
  'memory without a unit': [deploy({ resources: { limits: { memory: '512' } } }), 'limits.memory is below'],
  'too little CPU': [deploy({ resources: { reservations: { cpus: '0.0001' } } }), 'reservations.cpus is below'],
  'a negative restart delay': [deploy({ restart_policy: { delay: '-1s' } }), 'restart_policy.delay is negative'],
  'a negative update delay': [deploy({ update_config: { delay: '-1s' } }), 'update_config.delay is negative'],
  'a tiny health interval': [set({ healthcheck: { test: 'true', interval: '10us' } }), 'healthcheck.interval is below'],
  'an image in capitals': [set({ image: 'App:1' }), 'not a valid reference'],
  'an empty tag': [set({ image: 'app:' }), 'not a valid reference'],
  'a foreign template': [set({ environment: { FORMAT: '{{ message }}' } }), 'environment variable FORMAT as a Go template'],
  'a misspelled placeholder': [set({ hostname: '{{.Task.Slots}}' }), 'an unknown field'],
  'a port published twice': [set({ ports: ['18090:80', '18090:81'] }), 'port 18090/tcp is published twice'],
  'an ingress port with dnsrr': [(service) => deploy({ endpoint_mode: 'dnsrr' })(set({ ports: ['18091:80'] })(service)), 'dnsrr cannot'],
  'an empty target': [set({ configs: [{ source: 'conf', target: '' }] }), 'an empty target'],
  'the ingress network': [set({ networks: ['ingress'] }), 'cannot attach a service to network ingress'],
}

export const baseStack = (services: object) => ({
  services,
  networks: { back: {}, ingress: { external: true } },
  volumes: { zz: {}, aa: {}, shard: { name: 'shard-{{.Service.Name}}-{{.Task.Slot}}' } },
  configs: { conf: { file: 'conf' } },
})

const constraints = ['node.role==manager', 'node.platform.os==linux']
const validEdits = [
  deploy({ replicas: 2 }),
  deploy({ replicas: 0 }),
  deploy({ labels: { team: 'a' } }),
  deploy({ placement: { constraints } }),
  deploy({ placement: { constraints: constraints.toReversed() } }),
  deploy({ restart_policy: { condition: 'any' } }),
  deploy({ resources: { limits: { memory: '64M' } } }),
  set({ stop_grace_period: '10s' }),
  set({ environment: { SLOT: '{{.Task.Slot}}', BRACES: '{{"{{"}}' } }),
  set({ volumes: ['zz:/zz', 'aa:/aa'] }),
  set({ volumes: ['aa:/aa', 'zz:/zz'] }),
  set({ volumes: ['shard:/shard'] }),
  set({ networks: ['back', 'default'] }),
  set({ configs: ['conf'] }),
  set({ ports: [] }),
  (_service, _stack, files) => (files.conf += 'more'),
]

/** Refused or not, depending on the rest of the pair. */
const riskyEdits = [
  ...Object.values(rejectedEdits).map(([edit]) => edit),
  ...[18080, 18081, 18082, 18080, 18081, 18082].map((port) => set({ ports: [`${port}:80`] })),
  (_service, stack) => (stack.volumes.zz = { labels: { tier: 'fast' } }),
  (_service, stack) => (stack.networks.back = { internal: true }),
  (service, stack) => {
    const [name] = Object.entries(stack.services).find(([, one]) => one === service) ?? []
    if (name === undefined) return
    delete stack.services[name]
    stack.services[`${name}2`] = service
  },
]

const editsOf = (edits, minLength: number, maxLength: number) =>
  fc.array(
    fc.tuple(
      fc.nat(2),
      fc.nat(edits.length - 1).map((index) => edits[index]),
    ),
    { minLength, maxLength },
  )

export const stackPairs = (image: string, count: number) => {
  const choices = fc.record({
    first: editsOf(validEdits, 3, 9),
    valid: editsOf(validEdits, 1, 5),
    risky: editsOf(riskyEdits, 0, 1),
    published: fc.subarray([0, 1, 2]),
    /** Whether the live lists are reordered between the applies, as `docker service update` does. */
    reordered: fc.boolean(),
  })
  return fc.sample(choices, { seed: 4, numRuns: count, unbiased: true }).map(({ first, valid, risky, published, reordered }, index) => {
    const services = [baseService(image), baseService(image), baseService(image)]
    const stack = baseStack({ a: services[0], b: services[1], c: services[2] })
    const files = { conf: 'text' }
    const edited = (edits) => {
      for (const [which, edit] of edits) edit(services[which], stack, files)
      return { name: `pair${index}`, compose: JSON.stringify(stack), files: { ...files } }
    }
    for (const which of published) services[which].ports = [`${18080 + which}:80`]
    return { first: edited(first), second: edited([...valid, ...risky]), isValid: risky.length === 0, reordered }
  })
}
