/** Commands that enter a direct cloud machine after its TTL. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, it, onTestFinished } from 'vitest'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { onSshd, openWorld } from '../library/world.ts'
import { hasSshd } from '../support/services/sshd.ts'

const hourMs = 3_600_000

it.runIf(hasSshd)('only a heartbeat deletes the machine of a killed run, and cp reads it', async () => {
  const { root, folder, inProcess, json, close } = await openWorld('direct', onSshd())
  const cloud = openCloud(join(root, 'simulated.db'))
  onTestFinished(close)
  onTestFinished(() => cloud.close())
  const { id, cloudID } = await json('warmup', '--ttl', '1h')
  const run = (line) => inProcess.cli(line.split(' '))
  const hasMachine = () => cloud.all().some(({ kind }) => kind === 'machine')
  await run(`run --id ${id} -- true`)
  writeFileSync(join(root, 'box-home/work/result'), 'rescued')
  cloud.addTags(cloudID, { state: 'running' })
  const database = new DatabaseSync(join(root, 'direct/leasehold.db'), { timeout: 5000 })
  const earlier = ['created_at', 'last_touched_at', 'expires_at'].map((column) => `${column} = ${column} - ${2 * hourMs}`)
  database.exec(`update leases set ${earlier.join()}`)
  database.close()

  for (const line of [`ssh ${id}`, `run --id ${id} -- true`, `tunnel ${id} 80`, `cp .git ${id}:`])
    expect([line, (await run(line)).err, hasMachine()]).toEqual([line, expect.stringContaining(`stop ${id} --retain`), true])
  expect(await run(`cp ${id}:result .`)).toMatchObject({ status: 0 })
  expect([readFileSync(join(folder, 'result'), 'utf8'), hasMachine()]).toEqual(['rescued', true])
  await run(`heartbeat ${id}`)
  expect(hasMachine()).toBe(false)
})
