import { describe, expect, it } from 'vitest'
import { createAwsProvider } from '../../../src/providers/aws/index.ts'
import { pagesOf, allPages } from '../../../src/providers/cloud/pages.ts'

const provider = createAwsProvider({ installation: 'testinst' })

describe('the settings of an aws backend', () => {
  it.each([
    [{ region: 'Frankfurt' }, /region must be a region such as/],
    [{ types: [] }, /types must not be empty/],
    [{ sshCidrs: '300.0.0.0/8' }, /sshCidrs must be/],
    [{ regions: 'us-east-1', zones: 'us-east-2a' }, /zone us-east-2a is in none of the regions/],
    [{ regions: 'us-east-1,us-east-2', subnets: 'subnet-0123abcd' }, /subnets has no entry for region us-east-2/],
    [{ envPrefix: 'CI', profile: 'ci' }, /not both/],
    [{ metadataUrl: 'http://x/$(id)' }, /metadataUrl must be/],
  ])('refuses %j', (config, message) => {
    expect(() => provider.parseConfig(config)).toThrow(message)
  })

  it.each([{ secretAccessKey: 'hunter2' }, { endpoint: 'https://me:hunter2@example.com' }])(
    'neither stores nor repeats a secret',
    (config) => {
      expect(() => provider.parseConfig(config)).toThrow(/^(?!.*hunter2)/)
    },
  )

  it('orders placements by region, type and zone, within what the lease chose', () => {
    const config = { regions: 'us-east-1,eu-west-1', types: 'c7i.large,m7i.large', zones: 'us-east-1a,us-east-1b' }
    const shown = (machine) =>
      provider.placements(machine, config).map(({ location, choice }) => [location, ...Object.values(choice)].join(' '))
    expect(shown({})).toEqual([
      'us-east-1 c7i.large us-east-1a',
      'us-east-1 c7i.large us-east-1b',
      'us-east-1 m7i.large us-east-1a',
      'us-east-1 m7i.large us-east-1b',
      'eu-west-1 c7i.large',
      'eu-west-1 m7i.large',
    ])
    expect(shown({ region: 'eu-west-1', type: 't3.nano', spot: true })).toEqual(['eu-west-1 t3.nano spot'])
  })

  it('has policies that fit the 6,144 characters of a managed policy', () => {
    const regions = ['us-east-1', 'us-east-2', 'us-west-2', 'eu-west-1', 'eu-central-1', 'ap-southeast-2']
    expect(
      JSON.stringify(provider.policy({ regions, elasticIp: true, instanceProfile: 'boxes', connectById: true }).at(-1).document).length,
    ).toBeLessThan(6144)
  })

  it('refuses labels that the metadata service cannot serve', () => {
    expect(provider.labelProblem({ 'example.com/team': 'web' })).toMatch(/does not allow "\/"/)
    expect(provider.labelProblem({ 'example.team': 'a/b' })).toBeNull()
  })
})

describe('paging', () => {
  it('continues past an empty page, and fails on a token that repeats', async () => {
    const pages = { start: { items: [], next: 'a' }, a: { items: [1], next: '' } }
    expect(await allPages(pagesOf(async (token = 'start') => pages[token]))).toEqual([1])
    await expect(allPages(pagesOf(async () => ({ items: [], next: 'a' })))).rejects.toThrow(/repeated a page token/)
  })
})
