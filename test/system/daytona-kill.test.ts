/** Crashes and lost answers on the fake Daytona, whose listing lags. */
import { expect, it, onTestFinished } from 'vitest'
import { crashSize, createUnderCrashes } from '../support/cloud-kill.ts'
import { startDaytona } from '../support/daytona/fake.ts'

const { creates, title, timeout } = crashSize('daytona')

it(title, { timeout }, async () => {
  const daytona = await startDaytona()
  onTestFinished(() => daytona.stop())
  daytona.lagMs = 500
  const { machines } = await createUnderCrashes({
    provider: 'daytona',
    env: daytona.env,
    config: { endpoint: daytona.endpoint, visibilitySeconds: 2, createDeadlineSeconds: 20 },
    arm({ launched, loses }) {
      daytona.onCreate = launched
      daytona.inject(({ method }) => method !== 'GET' && loses() && 'lose-answer')
    },
  })
  expect([...daytona.sandboxes.values()].map(({ name }) => String(name)).toSorted()).toEqual(machines)
  expect(daytona.created).toBe(creates)
})
