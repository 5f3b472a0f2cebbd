/** `kill -9` in a direct create. It writes its claim three times: before the box is made, with the box's identity, and as ready. */
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type Operator, main, openOperator } from '../support/operator.ts'
import { until } from '../support/until.ts'

describe.skipIf(process.platform !== 'linux')('a direct command that is killed', () => {
  let operator: Operator
  beforeEach(() => {
    operator = openOperator()
  })
  afterEach(() => operator.dispose())

  const die = async (provider: string, moment: string): Promise<void> => {
    const words = ['--import', join(import.meta.dirname, 'direct-die.ts'), main, 'warmup', '--slug', 'victim', '--provider', provider]
    expect(await operator.start(words, { DIE_AT: moment }).ended).toMatchObject({ status: 'SIGKILL' })
  }

  it.each([
    ['process', 'before claim 1', 'never_made', false],
    ['process', 'after claim 1', 'create_interrupted', false],
    ['process', 'before the box starts', 'create_interrupted', true],
    ['process', 'after the box starts', 'create_interrupted', true],
    ['process', 'before claim 2', 'create_interrupted', true],
    ['process', 'before claim 3', 'create_interrupted', true],
    ['simulated', 'before claim 2', 'create_interrupted', true],
    ['simulated', 'after claim 2', 'create_interrupted', true],
  ])('on %s, %s, is finished by cleanup as %s, and its neighbour stays', async (provider, moment, reason, made) => {
    const neighbour = await operator.warmup('neighbour', '--provider', provider)
    const before = operator.standing()
    await die(provider, moment)
    expect(operator.standing().length > before.length).toBe(made)
    expect(await operator.json('status', 'victim')).toMatchObject({ state: 'provisioning' })

    expect(await operator.cleanup('--dry-run')).toContainEqual(expect.objectContaining({ slug: 'victim', reason, outcome: null }))
    expect(await operator.cleanup()).toContainEqual(expect.objectContaining({ slug: 'victim', reason, outcome: 'gone' }))
    await expect.poll(operator.standing).toEqual(before)
    expect(operator.claims()).toEqual([neighbour])
  })

  it('keeps its box once the claim was ready', async () => {
    await die('process', 'after claim 3')
    expect(await operator.cleanup()).toMatchObject([{ action: 'skip', reason: 'not_expired', guard: { kind: 'armed' } }])
  })

  it('leaves a box that its guard stops, and that cleanup then removes', async () => {
    await operator.warmup('idle', '--idle', '1h')
    await operator.json('heartbeat', 'idle', '--idle', '1s')
    await until(() => operator.standing().length === 1, 'only the folder is left')
    expect(await operator.cleanup()).toMatchObject([{ reason: 'expired', guard: { kind: 'ended' }, outcome: 'gone' }])
    expect([operator.standing(), operator.claims()]).toEqual([[], []])
  })
})
