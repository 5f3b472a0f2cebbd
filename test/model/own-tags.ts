/** Leasehold's own tags, on every kind of resource. */
export const reservedKeys = ['leasehold', 'leasehold_ref', 'leasehold_installation', 'leasehold_attempt', 'leasehold_mac'] as const
