/** The fakes of Hetzner and Azure, and moto, with the same actions on each. Credentials are the variables that a command gets. */
import { describe } from 'vitest'
import { otherAccountKey } from '../support/aws/proxy.ts'
import { newAwsAccount, withAws } from '../support/aws/suite.ts'
import { accessToken, clientSecret, readerToken, startAzure } from '../support/azure/server.ts'
import { fakeProject, refusal } from '../support/hetzner/fake.ts'
import { startHetzner, token } from '../support/hetzner/server.ts'

const hetzner = async () => {
  const cloud = await startHetzner()
  const [rotated, foreign] = ['rotated', 'foreign'].map((name) => name.padEnd(64, '0'))
  cloud.tokens.set(foreign, fakeProject())
  return Object.assign(cloud, {
    machines: () => cloud.fake.servers.size,
    noCredentials: { HCLOUD_TOKEN: '' },
    cannotCreate: [{ HCLOUD_TOKEN: foreign }],
    rotate() {
      cloud.tokens.set(rotated, cloud.fake).delete(token)
      return { HCLOUD_TOKEN: rotated }
    },
    expireLogin: () => cloud.inject(() => refusal(401, 'unauthorized')),
    lockWhile: (isLocked) => cloud.inject(({ method }) => method === 'DELETE' && isLocked() && refusal(423, 'locked')),
  })
}

const azure = async () => {
  const cloud = await startAzure({ tls: true })
  cloud.fake.groups.add('leasehold-leases')
  cloud.secrets.set('reader', readerToken)
  const busy = { status: 409, body: { error: { code: 'AnotherOperationInProgress', message: 'Another operation is in progress.' } } }
  return Object.assign(cloud, {
    machines: () => [...cloud.fake.resources.values()].filter(({ type }) => type.endsWith('/virtualMachines')).length,
    // Without a secret, the sign-in would run this machine's `az`.
    noCredentials: { AZURE_TENANT_ID: '' },
    cannotCreate: [{ AZURE_CLIENT_SECRET: 'reader' }],
    rotate() {
      cloud.secrets.set('rotated', accessToken).delete(clientSecret)
      return { AZURE_CLIENT_SECRET: 'rotated' }
    },
    expireLogin: () => cloud.refuse(/./, 401, 'ExpiredAuthenticationToken'),
    lockWhile: (isLocked) => cloud.inject(({ method }) => method === 'DELETE' && isLocked() && busy),
  })
}

const aws = async () => {
  const cloud = await newAwsAccount()
  cloud.refuse(/^(?!Describe|Get)/, 'UnauthorizedOperation', { status: 403, when: ({ accessKey }) => accessKey === 'reader' })
  return Object.assign(cloud, {
    settings: { batchMilliseconds: 0, metadataUrl: cloud.url },
    machines: () => [...cloud.instances.values()].filter(({ terminated }) => !terminated).length,
    noCredentials: { AWS_ACCESS_KEY_ID: '', AWS_SECRET_ACCESS_KEY: '' },
    cannotCreate: [{ AWS_ACCESS_KEY_ID: otherAccountKey }, { AWS_ACCESS_KEY_ID: 'reader' }],
    rotate() {
      cloud.refuse(/./, 'AuthFailure', { status: 401, when: ({ accessKey }) => accessKey === 'dummy' })
      return { AWS_ACCESS_KEY_ID: 'rotated' }
    },
    expireLogin: () => cloud.refuse(/./, 'ExpiredToken', { status: 403 }),
    lockWhile: (isLocked) => cloud.refuse(/^TerminateInstances$/, 'IncorrectInstanceState', { when: isLocked }),
  })
}

export const startCloud = { hetzner, azure, aws }

export const onEachCloud = (body: (provider: string) => void): void => {
  describe('on the Hetzner fake', () => {
    body('hetzner')
  })
  describe('on the Azure fake', () => {
    body('azure')
  })
  withAws('on moto', () => body('aws'))
}
