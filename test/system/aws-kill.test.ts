/** Crashes and lost answers on moto. The `aws` CLI judges what is left. */
import { expect, it, onTestFinished } from 'vitest'
import { awsCli, newAwsAccount, withAws } from '../support/aws/suite.ts'
import { crashSize, createUnderCrashes } from '../support/cloud-kill.ts'

const { creates, title, timeout } = crashSize('aws')

withAws('aws under crashes', () => {
  it(title, { timeout }, async () => {
    const proxy = await newAwsAccount()
    onTestFinished(() => proxy.stop())
    const { machines } = await createUnderCrashes({
      provider: 'aws',
      env: proxy.env,
      config: { visibilitySeconds: 2, createDeadlineSeconds: 20, batchMilliseconds: 100, metadataUrl: proxy.url },
      arm({ launched, loses }) {
        proxy.onLaunch = launched
        proxy.inject(({ action }) => (/^(RunInstances|ImportKeyPair|CreateTags)$/.test(action) && loses() ? 'lose-answer' : undefined))
      },
    })
    const seen = async (command: string, query: string) => (await awsCli<string[]>(proxy, 'ec2', command, '--query', query)).toSorted()
    expect(await seen('describe-instances', "Reservations[].Instances[] | [?State.Name!='terminated'].InstanceId")).toEqual(machines)
    expect(await seen('describe-volumes', "Volumes[].not_null(Attachments[0].InstanceId, 'detached')")).toEqual(machines)
    expect(await seen('describe-network-interfaces', "NetworkInterfaces[].not_null(Attachment.InstanceId, 'detached')")).toEqual(machines)
    expect(await seen('describe-key-pairs', 'KeyPairs[].KeyName')).toEqual(
      machines.map((id) => proxy.instances.get(id).request.get('KeyName')).toSorted(),
    )
    expect(proxy.instances.size).toBe(creates)
  })
})
