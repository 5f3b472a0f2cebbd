/** Decides from the text of /proc which ports a command listens on. */

/** The leader, the members of its process group and session, and all their descendants. @param stats lines of /proc/PID/stat */
export const processesOf = (leader: number, stats: string): number[] => {
  const all = Array.from(stats.matchAll(/^(\d+) \(.*\) \S (\d+) (\d+) (\d+) /gm), ([, ...fields]) => fields.map(Number))
  const children = Map.groupBy(all, ([, parent]) => parent)
  const found = new Set(all.filter(([pid, , group, session]) => [pid, group, session].includes(leader)).map(([pid = 0]) => pid))
  for (const pid of found) for (const [child = 0] of children.get(pid) ?? []) found.add(child)
  return [...found]
}

/** The wildcard addresses, 127.0.0.1, ::1 and ::ffff:127.0.0.1, as a little-endian kernel prints them. */
const reachable = /^(0{8}|0{32}|0100007F|0{24}01000000|0{16}FFFF00000100007F)$/

/** @param tables /proc/net/tcp and tcp6. @param descriptors `ls -l` of the command's /proc/PID/fd */
export const listeningPorts = (tables: string, descriptors: string): number[] => {
  const own = new Set(Array.from(descriptors.matchAll(/socket:\[(\d+)\]/g), ([, inode]) => inode))
  const ports = tables.split('\n').flatMap((line) => {
    const [, local = '', , state, , , , , , inode] = line.trim().split(/\s+/)
    const [address = '', port = ''] = local.split(':')
    return state === '0A' && own.has(inode) && reachable.test(address) ? [Number.parseInt(port, 16)] : []
  })
  return [...new Set(ports)].toSorted((a, b) => a - b)
}
