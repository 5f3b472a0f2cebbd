import { describe } from 'vitest'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { hasSshd } from '../support/services/sshd.ts'
import { tier } from '../support/tiers.ts'
import { worksFromCode } from './suite.ts'
import { onDocker, onProcess, onSshd } from './world.ts'

// The merge tier runs each kind of box in one mode, and the release tier in the other.
const [first, second] = tier === 'release' ? ['brokered', 'direct'] : ['direct', 'brokered']

describe(`leasehold/box on process, ${second}`, () => {
  worksFromCode(second, onProcess, { hasConnection: false })
})
describe.runIf(hasSshd)(`leasehold/box on sshd, ${second}`, () => {
  // Each session above sshd's default limit costs a login.
  worksFromCode(second, onSshd({ settings: tier === 'release' ? [] : ['MaxSessions=100'] }))
})
withDocker(`leasehold/box on Docker, ${first}`, () => worksFromCode(first, onDocker(dockerEngine)))
