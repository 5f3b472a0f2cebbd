/** Crashes and lost answers on the fake Hetzner project. `hcloud` reports what is left. */
import { expect, it, onTestFinished } from 'vitest'
import { crashSize, createUnderCrashes } from '../support/cloud-kill.ts'
import { startHetzner, withHcloud } from '../support/hetzner/server.ts'

const { creates, title, timeout } = crashSize('hetzner')

withHcloud('hetzner under crashes', () => {
  it(title, { timeout }, async () => {
    const cloud = await startHetzner()
    onTestFinished(cloud.stop)
    cloud.fake.actionMs = 100
    const { machines } = await createUnderCrashes({
      provider: 'hetzner',
      env: cloud.env,
      config: { ...cloud.settings, visibilitySeconds: 2, createDeadlineSeconds: 20 },
      arm({ launched, loses }) {
        cloud.onCreate = launched
        cloud.inject(({ method }) => method === 'POST' && loses() && 'lose-answer')
      },
    })
    const seen = async (kind, column) =>
      (await cloud.hcloud(kind, 'list', '-o', 'noheader', '-o', `columns=${column}`)).trim().split(/\s+/).toSorted()
    expect((await seen('server', 'id')).map((id) => `server-${id}`)).toEqual(machines)
    const names = await seen('server', 'name')
    expect([await seen('primary-ip', 'name'), await seen('ssh-key', 'name'), cloud.fake.created]).toEqual([names, names, creates])
  })
})
