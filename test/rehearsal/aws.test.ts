/** `backend test` on moto with a real guest, in an account that works and in accounts whose rules break the cleanup. */
import { describe, expect, it } from 'vitest'
import { withAws } from '../support/aws/suite.ts'
import { freePort, startCoordinator } from '../support/coordinator.ts'
import { awsWithGuest } from '../support/guest/aws.ts'
import { guestSuite } from '../support/guest/index.ts'
import { checksWith, computerAt, newRoot, slow } from './world.ts'

const test = ['backend', 'test', 'aws', '--yes']

const open = async (context, mode) => {
  const root = newRoot(context)
  const aws = await awsWithGuest(root)
  context.onTestFinished(() => aws.stop())
  aws.proxy.useNewAccount()
  if (mode === 'brokered') {
    const coordinator = await startCoordinator({ data: root, port: await freePort(), env: aws.env })
    context.onTestFinished(() => coordinator.kill())
  }
  const computer = computerAt(root, aws.env)
  await computer.ok([...aws.addBackend, '--set', 'marginSeconds=5'])
  const left = async () => [...(await aws.left()), ...computer.rehearsals()]
  return { ...computer, aws, left }
}

/** Edits the tags that each launch asks for on one kind of resource. */
const onTagsOf = (kind, edit) => (aws) =>
  aws.proxy.inject(({ action, params }) => {
    const [key] = [...params].find(([name, value]) => name.endsWith('.ResourceType') && value === kind) ?? []
    if (action === 'RunInstances') edit(params, key.replace('ResourceType', ''))
  })

const faults = [
  ['hides the tags from the guest', 'armed', /metadata service/, (aws) => aws.hideMetadata()],
  [
    'adds a retention tag',
    'sweep',
    /BackupRetention.*account rule that adds it/,
    onTagsOf('instance', (params, prefix) => {
      const next = [...params.keys()].filter((name) => name.startsWith(prefix) && name.endsWith('.Key')).length + 1
      params.set(`${prefix}Tag.${next}.Key`, 'BackupRetention')
      params.set(`${prefix}Tag.${next}.Value`, '30d')
    }),
  ],
  [
    'denies later backstop tags',
    'moved',
    /CreateTags.*every tag that starts with leasehold_/,
    (aws) =>
      aws.proxy.refuse(/CreateTags/, 'UnauthorizedOperation', { status: 403, when: ({ params }) => /backstop_[1-9]/.test(String(params)) }),
  ],
  [
    'leaves network interfaces untagged',
    'sweep',
    /eni-.*rewrite tags/,
    onTagsOf('network-interface', (params, prefix) => {
      for (const name of [...params.keys()].filter((one) => one.startsWith(prefix))) params.delete(name)
    }),
  ],
]

withAws('aws', () =>
  guestSuite('with a guest', () =>
    describe.concurrent('backend test', slow, () => {
      it('asks about the cost of --full and refuses Mac types, before it creates a machine', async (context) => {
        const { aws, cli } = await open(context, 'direct')
        const asked = await cli(['backend', 'test', 'aws', '--full'])
        expect(asked).toMatchObject({ status: 2, err: expect.stringMatching(/3 machines.* minutes.*4 vCPUs.*--yes/) })
        expect(await cli([...test, '--full', '--type', 'mac2.metal'])).toMatchObject({
          status: 2,
          err: expect.stringContaining('Mac types'),
        })
        expect(aws.proxy.instances.size).toBe(0)
      })

      it('asks the guest in direct mode', async (context) => {
        const out = await (await open(context, 'direct')).ok(test)
        expect([checksWith('skipped', out), checksWith('warning', out)], out).toEqual([['sweep'], []])
      })

      it.for(faults)('warns, and fails in full, if the account %s', async ([, check, advice, plant], context) => {
        const { aws, ok, cli, left } = await open(context, 'brokered')
        aws.proxy.onLaunch = aws.bootGuest
        plant(aws)
        const plain = await ok(test)
        expect(checksWith('warning', plain), plain).toEqual([check])
        expect(plain).toMatch(advice)
        expect(plain).toMatch(/passed the test\. 1 warning.*\n$/)
        const { status, out } = await cli([...test, '--full'])
        expect([status, checksWith('failed', out), aws.proxy.instances.size, await left()], out).toEqual([1, [check], 2, []])
      })
    }),
  ),
)
