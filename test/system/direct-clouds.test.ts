/** Direct commands that meet another computer's machine, a busy machine or an expired login, on each fake cloud. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import { skipDirectWaits } from '../cli/in-process.ts'
import { accessToken } from '../support/azure/server.ts'
import { onEachCloud } from './fake-clouds.ts'
import { open, slow } from './watcher-world.ts'

/** This process does not trust the certificate of Azure's fake sign-in service, so a stand-in for `az` gives the token. */
const signInHere = ({ root, cloud }) => {
  writeFileSync(join(root, 'az'), `#!/bin/sh\necho '{"accessToken":"${accessToken}","expires_on":4000000000}'\n`, { mode: 0o755 })
  const variables = { ...cloud.env, AZURE_CLIENT_SECRET: '', IDENTITY_ENDPOINT: '', PATH: `${root}:${process.env.PATH}` }
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
}

onEachCloud((provider) => {
  it("exits 1 for a hold on another computer's machine, before and after its adoption", slow, async () => {
    const { cloud, cli, warmup, otherComputer } = await open(provider)
    const { id, cloudID } = await warmup()
    const other = await otherComputer()
    const adopt = `admin claims adopt ${id} --provider ${provider}`
    const isHeldElsewhere = async () => (await cli(`explain ${id}`)).out.includes('another data folder holds it')
    expect(await other(`hold add ${cloudID} --reason wanted`)).toMatchObject({ status: 1, err: expect.stringContaining(adopt) })
    expect(await isHeldElsewhere()).toBe(false)

    expect(await other(`${adopt} --yes`)).toMatchObject({ status: 0 })
    const warning = /heartbeat or "stop" can undo .*DoNotDelete=true/
    expect(await other(`hold add ${id} --reason wanted`)).toMatchObject({ status: 1, err: expect.stringMatching(warning) })
    expect(await isHeldElsewhere()).toBe(true)
    expect([(await cli(`stop ${id}`)).status, cloud.machines()]).toEqual([0, 0])
  })

  it.each([
    [2, { status: 0, machines: 0 }],
    [Infinity, { status: 7, machines: 1 }],
  ])('with CI set, a stop of a machine that is busy for %d calls gives %j', slow, async (busyCalls, expected) => {
    const world = await open(provider)
    const env = { CI: 'true' }
    const { id } = await world.warmup('', { env })
    let calls = 0
    world.cloud.lockWhile(() => calls++ < busyCalls)
    signInHere(world)
    skipDirectWaits('client/removal.ts')
    const { status, err } = await world.box.inProcess.cli(['stop', id], { env })
    expect({ status, machines: world.cloud.machines() }, err).toEqual(expected)
    expect(calls).toBeGreaterThan(2)
  })

  it("says that the account is out of reach after the login has expired, and gives any guard's time", slow, async () => {
    const { cloud, cli, warmup } = await open(provider)
    const { id, expiresAt } = await warmup()
    cloud.expireLogin()
    for (const command of ['explain', 'status']) {
      const { summary, ends } = JSON.parse((await cli(`${command} ${id} --json`)).out).forecast
      expect(summary.join(' ')).toContain('account is out of reach')
      const dated = ends.filter(({ earliest }) => earliest !== null)
      // A Hetzner server has no guard.
      expect(dated.map(({ by }) => by)).toEqual(provider === 'hetzner' ? [] : ['guard'])
      for (const { earliest } of dated) expect(Math.abs(Date.parse(earliest) - Date.parse(expiresAt))).toBeLessThanOrEqual(1000)
    }
  })
})
