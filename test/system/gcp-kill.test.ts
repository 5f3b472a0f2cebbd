/** Crashes and lost answers on the fake Compute Engine. `gcloud` judges what is left. */
import { expect, it, onTestFinished } from 'vitest'
import { crashSize, createUnderCrashes } from '../support/cloud-kill.ts'
import { startGcp, withGcloud } from '../support/gcp/server.ts'

const { creates, title, timeout } = crashSize('gcp')

withGcloud('gcp under crashes', () => {
  it(title, { timeout }, async () => {
    const gcp = await startGcp()
    onTestFinished(() => gcp.stop())
    gcp.delayMs = 100
    const { machines } = await createUnderCrashes({
      provider: 'gcp',
      env: gcp.env,
      config: { ...gcp.settings, visibilitySeconds: 2, createDeadlineSeconds: 20 },
      arm({ launched, loses }) {
        gcp.onInsert = launched
        gcp.inject(({ method }) => method === 'POST' && loses() && 'lose-answer')
      },
    })
    const seen = async (kind) => (await gcp.gcloud(kind, 'list')).map(({ name }) => name).toSorted()
    expect(await Promise.all([seen('instances'), seen('disks')])).toEqual([machines, machines.map((name) => `${name}-boot`)])
    expect(gcp.created).toBe(creates)
  })
})
