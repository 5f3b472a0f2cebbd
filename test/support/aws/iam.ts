/** Enforces a policy's actions, regions and tag conditions in the proxy, because moto ignores conditions. It is not IAM: resource types are not checked. */
import type { AwsProxy, Call } from './proxy.ts'
import { errorReply, tagsAt } from './query.ts'

interface Statement {
  Action: string[]
  Condition?: { Null?: Record<string, string>; StringEquals?: Record<string, string[]> }
}

export const enforce = (proxy: AwsProxy, document: { Statement: Statement[] }): (() => void) => {
  const hasTag = (key: string, { params }: Call): boolean => {
    const [source, tag] = key.split('/')
    if (source === 'aws:RequestTag') return tag in tagsAt(params, 'TagSpecification.1.Tag')
    // Only instances are tracked here; of the other kinds, only doctor's placeholders count as untagged.
    const ids = [...params.values()].filter((value) => /^(i|vol|eni|key|sir|eipalloc|sg)-[0-9a-f]+$/.test(value))
    return ids.every((id) => (id.startsWith('i-') ? tag in (proxy.instances.get(id)?.tags ?? {}) : !/-(0123456789abcdef0|0{8})$/.test(id)))
  }
  const allows = ({ Action, Condition: { Null = {}, StringEquals = {} } = {} }: Statement, call: Call): boolean =>
    Action.includes(`ec2:${call.action}`) &&
    !('ec2:CreateAction' in StringEquals) &&
    (StringEquals['aws:RequestedRegion']?.includes(call.region) ?? true) &&
    Object.keys(Null).every((key) => hasTag(key, call))
  return proxy.inject((call) =>
    call.accessKey === 'console' || call.action === 'GetCallerIdentity' || document.Statement.some((one) => allows(one, call))
      ? undefined
      : errorReply(call.action, 403, 'UnauthorizedOperation'),
  )
}
