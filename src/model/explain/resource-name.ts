/** The names under which a provider shows a resource. */

interface Identity {
  nativeId: string
  immutableId: string
  facts: Readonly<Record<string, string>>
}

/** Docker shows the first 12 digits of an id, or all 64. */
export const isEngineIdPrefix = (name: string): boolean => /^[\da-f]{12,64}$/.test(name)

/** The native id of the Docker box whose network, volume or service may have this name. */
export const boxOfPartName = (name: string): string | null => /^(leasehold-[a-z\d]{12}-\d+)-/.exec(name)?.[1] ?? null

/** Whether the name is an id of the resource or, for a Docker box, the name or id of one of its containers, volumes or its network. */
export const isNameOf = ({ nativeId, immutableId, facts }: Identity, name: string): boolean => {
  if (name === nativeId || name === immutableId) return true
  const { volume, container = '', network = '', services = '' } = facts
  if (volume === undefined) return false
  if (name === volume || name.startsWith(`${volume}.`)) return true
  return isEngineIdPrefix(name) && [immutableId, network, container, ...services.split(/[=,]/)].some((id) => id.startsWith(name))
}
