/** The output of a detached command outlasts the container of its box. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { withOwnDocker } from '../support/services/docker-suite.ts'
import { openWorkTree } from './work-tree-world.ts'
import { slow } from './world.ts'

const detach = async (settings = {}) => {
  const computer = await openWorkTree('direct')
  const { root, cli, ok, json, docker } = computer
  writeFileSync(join(root, 'a/.leasehold.yml'), JSON.stringify({ sync: true, reuse: true, ...settings }))
  await ok('warmup --trust')
  const { id, cloudID } = await json('status .')
  await docker('exec', cloudID, 'mkdir', '-p', '-m', '1777', '/tmp')
  await ok('run --detach -- echo 42; exit 3')
  expect(await cli('logs . --follow')).toMatchObject({ status: 3, err: expect.stringContaining('status 3') })
  return { ...computer, id, cloudID }
}

const result = { output: '42\n', exitStatus: 3 }

withOwnDocker('detached output', () => {
  it.for([{}, { user: '1000:1000' }])('is read after a prune, and after the repair, with %j', slow, async (settings) => {
    const { ok, json, docker, pass, id } = await detach(settings)
    await pass(100)
    await expect.poll(() => docker('ps', '--quiet')).toBe('')
    expect(await json('logs .')).toMatchObject(result)
    await docker('system', 'prune', '--force')
    expect(await json('logs .')).toMatchObject(result)
    await ok('run -- true')
    expect(await json('logs .')).toMatchObject({ ...result, leaseID: id })
    await ok('run --detach -- echo 43')
    expect((await ok('logs . --follow')).out).toBe('43\n')
  })

  it('is read where version 0.6 stored it, and is lost with that container', slow, async () => {
    const { cli, json, docker, pass, id, cloudID } = await detach()
    await docker('exec', cloudID, 'sh', '-c', `mv /.leasehold-guard/tmp/${id} /tmp/.leasehold-${id}`)
    expect(await json('logs .')).toMatchObject(result)
    await pass(100)
    await expect.poll(() => docker('ps', '--quiet')).toBe('')
    expect(await json('logs .')).toMatchObject(result)
    await docker('system', 'prune', '--force')
    expect(await cli('logs .')).toMatchObject({ status: 1, err: expect.stringContaining('is lost') })
  })
})
