/** `backend test --full` on moto in accounts that misbehave after a launch. The test ends the timer's machine, because it has no guest. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { errorReply, reply } from '../support/aws/query.ts'
import { awsCli, withAws } from '../support/aws/suite.ts'
import { awsWithGuest } from '../support/guest/aws.ts'
import { guestSuite } from '../support/guest/index.ts'
import { checksWith, computerAt, expectPass, newRoot, printedCleanup, slow } from './world.ts'

const timerMs = 60_000

/** @param afterLaunch gets the number of the launch: 1 is the orphan, 2 the timer and 3 the crash */
const open = async (context, { settings = [], afterLaunch = async () => {}, shutdown = 'terminate' } = {}) => {
  const root = newRoot(context)
  const aws = await awsWithGuest(root)
  const { proxy } = aws
  const ec2 = (line) => awsCli(proxy, 'ec2', ...line.split(' '))
  let timer
  context.onTestFinished(() => {
    clearTimeout(timer)
    return aws.stop()
  })
  proxy.useNewAccount()
  proxy.onLaunch = async (launched) => {
    const number = proxy.instances.size
    if (number === 1) await aws.bootGuest(launched)
    if (number === 2) timer = setTimeout(() => void ec2(`${shutdown}-instances --instance-ids ${launched.id}`).catch(() => {}), timerMs)
    await afterLaunch({ number, proxy, ec2 })
  }
  const computer = computerAt(root, aws.env)
  await computer.ok([...aws.addBackend, ...['marginSeconds=5', ...settings].flatMap((one) => ['--set', one])])
  const rehearse = async () => {
    const ran = await computer.cli('backend test aws --full --yes --report report.json'.split(' '))
    const { failure } = JSON.parse(readFileSync(join(computer.folder, 'report.json'), 'utf8'))
    const lineOf = (name) => new RegExp(`^failed +${name}.*`, 'm').exec(ran.out)?.[0]
    return { ...ran, lineOf, summary: [ran.status, checksWith('failed', ran.out), failure] }
  }
  /** Follows the printed advice, after which nothing may be left. */
  const cleanUp = async (out) => {
    await computer.ok(printedCleanup(out))
    expect([await aws.left(), computer.rehearsals()]).toEqual([[], []])
  }
  return { ...computer, aws, proxy, ec2, rehearse, cleanUp, ids: () => [...proxy.instances.keys()] }
}

const deny = (proxy, actions, when) => proxy.refuse(actions, 'UnauthorizedOperation', { status: 403, when })

withAws('aws', () =>
  guestSuite('with a guest', () =>
    describe.concurrent('backend test --full', slow, () => {
      it('calls the result unknown if the credentials expire, and says meanwhile what it waits for', async (context) => {
        const { proxy, rehearse, cleanUp, cli, ids } = await open(context)
        // Of the timer's machine, only the test reads the state once the coordinator is gone.
        let reads = 0
        const renew = proxy.inject(({ action, params }) => {
          if (action === 'DescribeInstances' && String(params).includes(ids()[1])) reads += 1
          return reads > 20 ? errorReply(action, 400, 'RequestExpired') : undefined
        })
        const { summary, out, err, lineOf } = await rehearse()
        expect(summary, out).toEqual([1, ['timer', 'cleanup'], 'credentials'])
        expect(lineOf('timer')).toMatch(/credentials have expired.*result is unknown/)
        expect(err).toMatch(/still waiting for the backstop to end i-\w+, until \d{4}-/)
        for (const id of ids()) expect(lineOf('cleanup')).toContain(id)
        expect((await cli(['machines'])).err).toMatch(/this list has no running machines\n.*--cleanup/s)
        renew()
        await cleanUp(out)
      })

      it('names a permission that a deletion lacks, and deletes everything else', async (context) => {
        const { proxy, aws, rehearse, cleanUp } = await open(context)
        const grant = deny(proxy, /DeleteKeyPair/)
        const { summary, out, lineOf } = await rehearse()
        expect(summary, out).toEqual([1, ['timer', 'cleanup'], 'permission'])
        for (const name of ['timer', 'cleanup']) expect(lineOf(name)).toMatch(/stopped waiting.*DeleteKeyPair/)
        const keyPairs = (await aws.left()).map(({ KeyPairId }) => KeyPairId)
        expect(new Set(lineOf('cleanup').match(/(?<=key-pair )key-\w+/g))).toEqual(new Set(keyPairs))
        expect(keyPairs).toHaveLength(2)
        grant()
        await cleanUp(out)
      })

      it.for([
        [
          'disableApiTermination',
          'protection',
          'collect',
          (id) => `modify-instance-attribute --instance-id ${id} --disable-api-termination`,
          (id) => `modify-instance-attribute --instance-id ${id} --no-disable-api-termination`,
        ],
        [
          'BackupRetention',
          'keep_tag',
          'report',
          (id) => `create-tags --resources ${id} --tags Key=BackupRetention,Value=30d`,
          (id) => `delete-tags --resources ${id} --tags Key=BackupRetention`,
        ],
      ])('names %s, which a rule adds to the orphan later', async ([cause, failure, step, add, remove], context) => {
        const afterLaunch = ({ number, proxy, ec2 }) => number === 2 && ec2(add([...proxy.instances.keys()][0]))
        const { proxy, ec2, rehearse, cleanUp, ids } = await open(context, { afterLaunch })
        const { summary, out, lineOf } = await rehearse()
        expect(summary, out).toEqual([1, [step, 'cleanup'], failure])
        for (const name of [step, 'cleanup']) expect(lineOf(name)).toMatch(new RegExp(`stopped waiting.*${String(cause)}`))
        expect([...proxy.instances.values()].map(({ terminated }) => terminated)).toEqual([false, true, true])
        expect(ids().map((id) => lineOf('cleanup').includes(`instance ${id} in`))).toEqual([true, false, false])
        await ec2(remove(ids()[0]))
        await cleanUp(out)
      })

      it.for([
        ['second', 'us-west-2', ['list', 'lookup', 'sweep']],
        ['first', 'us-east-1', ['create']],
      ])('leaves no unfinished test if the %s of two regions is denied', async ([, denied, failing], context) => {
        const { proxy, aws, rehearse, rehearsals } = await open(context, { settings: ['regions=us-east-1,us-west-2'] })
        const grant = deny(proxy, /^(?!GetCallerIdentity)/, ({ region }) => region === denied)
        const { summary, out } = await rehearse()
        grant()
        expect([summary, await aws.left(), rehearsals()], out).toEqual([[1, failing, 'permission'], [], []])
      })

      it('fails if the backstop only stops the instance', async (context) => {
        const { aws, rehearse } = await open(context, { shutdown: 'stop' })
        const { summary, out, lineOf } = await rehearse()
        expect([summary, await aws.left()], out).toEqual([[1, ['timer'], 'backstop'], []])
        expect(lineOf('timer')).toMatch(/only stopped.*shutdown behaviour/)
      })

      it('passes in spite of throttling, lagging listings and brief denials', async (context) => {
        const { proxy, aws, rehearse } = await open(context)
        const isOwn = ({ params }) => !params.has('DryRun')
        const isListing = ({ params }) => String(params).includes('tag-key')
        for (const actions of [/RunInstances/, /CreateTags/, /DeleteKeyPair/])
          proxy.refuse(actions, 'UnauthorizedOperation', { status: 403, times: 2, when: isOwn })
        proxy.refuse(/DescribeKeyPairs/, 'UnauthorizedOperation', { status: 403, times: 2, when: isListing })
        let listings = 0
        proxy.inject((call) => {
          if (call.action !== 'DescribeInstances' || !isListing(call)) return undefined
          listings += 1
          if (listings <= 4) return reply('DescribeInstances', '<reservationSet/>')
          return listings % 10 < 3 ? errorReply(call.action, 503, 'RequestLimitExceeded') : undefined
        })
        const { out } = await rehearse()
        expectPass(out)
        expect(await aws.left()).toEqual([])
      })

      it("uses the backend's type if the small one does not fit its image, but never with --type", async (context) => {
        const query = 'describe-images --owners amazon --filters Name=architecture,Values=arm64 --query Images[0].ImageId'
        const { proxy, ec2, ok, cli, rehearse } = await open(context)
        await ok(`backend update aws --set types=c7g.large --set allowedTypes=t3.micro --set image=${String(await ec2(query))}`.split(' '))
        const chosen = await cli('backend test aws --full --yes --type t3.micro'.split(' '))
        expect([chosen.status, checksWith('failed', chosen.out), proxy.instances.size]).toEqual([1, ['create'], 0])
        const { out, err } = await rehearse()
        expectPass(out)
        expect(err.match(/Trying the backend's own types/g)).toHaveLength(1)
        expect(out).toContain('It tested only c7g.large')
      })
    }),
  ),
)
