/** Without `allowPublic`, a set takes no new job while GitHub reports that public repositories can use it. */
import { checkPublic } from './check.ts'
import type { PoolParts } from './pool.ts'

const recheckMs = 300_000

export interface Admission {
  takesJobs: () => boolean
  /** Asks GitHub if a check is due. A check that fails warns, and changes nothing. */
  refresh: () => Promise<void>
}

export const createAdmission = ({ github, set, log }: PoolParts): Admission => {
  let isPublic = false
  let dueAt = 0
  let logged: string | undefined
  return {
    takesJobs: () => !isPublic,
    async refresh() {
      if (Date.now() < dueAt) return
      dueAt = Infinity
      const [problem] = await checkPublic(github, set)
      dueAt = Date.now() + recheckMs
      if (problem === undefined && isPublic) log.info('public repositories can no longer use the set, so it takes jobs again')
      if (problem?.level !== 'warning') isPublic = problem !== undefined
      if (problem !== undefined && problem.message !== logged) log.warn(problem.message)
      logged = problem?.message
    },
  }
}
