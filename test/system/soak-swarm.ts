/** The part of the soak that needs a real Swarm of three nodes: a controller dies before and after every single call of an apply (prune R79). */
import { startSwarm, swarmAvailable } from '../support/services/swarm.ts'
import { playDeath, type Death } from '../support/swarm-deaths.ts'
import { socketEngine } from '../support/swarm-socket.ts'

/** An apply makes more calls than this, or it was not played. */
const fewestCalls = 12

/** @returns what does not hold; null: all of it does, and how often it died was said */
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
    return null
  } finally {
    await swarm.stop()
  }
}
