/** An account whose spot capacity has run out. */
import type { AwsProxy, Call } from './proxy.ts'

const isSpot = ({ params }: Call): boolean => params.has('InstanceMarketOptions.MarketType')

export const lostAnswers = ['no answer', 'the refusal', 'the on-demand answer'] as const

/** One spot launch for each of the three default types, and one more if a refusal is lost. */
export const marketsUntilFallback = (lost: (typeof lostAnswers)[number]): string[] => [
  ...Array<string>(lost === 'the refusal' ? 4 : 3).fill('spot'),
  'on-demand',
]

/** @returns a function that lists the market of each launch, without its repeats */
export const refuseSpot = (proxy: AwsProxy, lost: (typeof lostAnswers)[number] = 'no answer') => {
  const restore = proxy.inject((call) => {
    if (call.action !== 'RunInstances' || lost !== (isSpot(call) ? 'the refusal' : 'the on-demand answer')) return undefined
    restore()
    if (isSpot(call)) throw new Error('the proxy drops the connection')
    return 'lose-answer'
  })
  proxy.refuse(/^RunInstances$/, 'InsufficientInstanceCapacity', { status: 500, when: isSpot })
  return () => {
    const launches = proxy.calls.filter(({ action }) => action === 'RunInstances')
    return [...new Map(launches.map((call) => [call.params.get('ClientToken'), isSpot(call) ? 'spot' : 'on-demand'])).values()]
  }
}
