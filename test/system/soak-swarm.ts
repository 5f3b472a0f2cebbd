/**
 * The part of the soak that needs a real Swarm of three nodes. A controller dies before and after every call of an apply, and after every
 * call of a removal.
 */
import { playRemovalDeath, removalCalls } from '../support/removal-deaths.ts'
import { startSwarm, swarmAvailable, type Swarm } from '../support/services/swarm.ts'
import { playDeath, type Death } from '../support/swarm-deaths.ts'
import { socketEngine } from '../support/swarm-socket.ts'

/** A real apply makes more calls than this. */
const fewestCalls = 12

const atOnce = 4

/** @returns as `playDeaths` */
export const playRemovalDeaths = async (swarm: Swarm): Promise<string | null> => {
  const image = await swarm.loadImage(['node'])
  for (let deaths = 0; ; deaths += atOnce) {
    const played = await Promise.allSettled(
      Array.from({ length: atOnce }, (_, index) => playRemovalDeath(swarm, image, deaths + index + 1)),
    )
    const failed = played.find((one) => one.status === 'rejected')
    if (failed !== undefined) return String(failed.reason)
    const died = played.filter((one) => one.status === 'fulfilled' && one.value !== null).length
    if (died === atOnce) continue
    if (deaths + died < removalCalls)
      return `only ${deaths + died} calls of a removal were there to die after: it makes ${removalCalls} at least`
    process.stderr.write(`a real Swarm: died after each of the ${deaths + died} calls of a removal\n`)
    return null
  }
}

/** @returns the violation, or null after printing how often the controller died */
export const playDeaths = async (): Promise<string | null> => {
  if (!swarmAvailable())
    return 'there is no Swarm to play deaths on: apt-get install docker.io iproute2, and run as root, or set LEASEHOLD_SOAK_SWARM=0'
  const swarm = await startSwarm(3)
  const engine = socketEngine(swarm.socket)
  try {
    for (const kind of ['first', 'change'] as const) {
      for (const when of ['before', 'after'] as const) {
        let deaths = 0
        for (;;) {
          const death: Death = { of: kind, at: deaths + 1, when }
          const wrong = await playDeath(engine, `d${kind}${when}${death.at}`, death)
          if (wrong === null) break
          if (wrong !== '') return wrong
          deaths++
        }
        if (deaths < fewestCalls)
          return `only ${deaths} calls of the ${kind} were there to die ${when}: an apply makes ${fewestCalls} at least`
        process.stderr.write(`a real Swarm: died ${when} each of the ${deaths} calls of the ${kind} apply\n`)
      }
    }
    return await playRemovalDeaths(swarm)
  } finally {
    await swarm.stop()
  }
}
