/** A machine with its launch disk, as the keep rule sees them. */
export const now = 1_800_000_000_000
export const resourceOf = (kind, nativeId) => ({ scope: 'cloud:1', location: 'a', kind, nativeId, immutableId: nativeId, facts: {} })
export const machine = (more = {}) => ({
  resource: resourceOf('machine', 'm'),
  existence: 'exists',
  labels: {},
  takesAlong: ['d'],
  ...more,
})
export const disk = (more = {}) => ({ resource: resourceOf('disk', 'd'), existence: 'exists', labels: {}, attachedTo: ['m'], ...more })
export const address = (more = {}) => ({ resource: resourceOf('ip', 'a'), existence: 'exists', labels: {}, ...more })
export const recorded = (more = {}) => ({ companions: [{ resource: disk().resource, cascade: true, ...more }] })
export const keep = { labels: { DoNotDelete: 'true' } }
export const savedLabel = { labels: { 'keep-from-leasehold': 'saved' } }
export const flagOff = { takesAlong: [] }
export const orphan = { standing: 'orphan' }

export const factsOf = (members, more = {}) => ({
  members,
  goneIds: ['m', 'd'],
  ownerKind: 'machine',
  requested: { keepLabels: [], cascadeKinds: ['disk'] },
  ...recorded(),
  power: null,
  discard: null,
  block: null,
  isRetained: false,
  standing: 'own',
  now,
  ...more,
})
