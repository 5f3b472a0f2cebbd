/** Keeps secrets and facts about the generating machine out of fixtures. */
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { bootId, findMachineId } from '../../../src/lib/host.ts'

/** Hashes and signatures cover these values, so they are replaced at their source, for the whole process. */
export const useDummies = (): void => {
  const { randomBytes } = crypto
  let secrets = 0
  // Secrets are 32 random bytes in base64url.
  const dummySecret = () => Buffer.from(`dummy-secret-${++secrets}-`.padEnd(43, '0'), 'base64url')
  // An Ed25519 key whose seed is all zeros.
  const key = Buffer.from('302e020100300506032b657004220420'.padEnd(96, '0'), 'hex')
  const privateKey = crypto.createPrivateKey({ key, format: 'der', type: 'pkcs8' })
  Object.assign(crypto, {
    randomBytes: (size: number) => (size === 32 ? dummySecret() : randomBytes(size)),
    generateKeyPairSync: () => ({ privateKey, publicKey: crypto.createPublicKey(privateKey) }),
  })
  Object.assign(os, { hostname: () => 'example-host', userInfo: () => ({ username: 'example' }) })
  syncBuiltinESMExports()
}

export const anonymize =
  "update replicas set machine_id = 'example', boot_id = 'example', pid_namespace = 'example', pid = 1, pid_start = '1', skew_ms = 0"

/** Replaces a database's recorded location, data folders and the coordinator's port. @throws if the text still identifies this machine */
export const scrub = (original: string): string => {
  const text = original
    .replaceAll(/"(machineId|bootId|device|inode|bornAt|systemId|databaseOid)":"[^"]+"/g, '"$1":"0"')
    .replaceAll(/[\w/.-]+\/leasehold-before-\w+\/data-\w+/g, '/example/data')
    .replaceAll(/127\.0\.0\.1:\d+/g, '127.0.0.1:7400')
  const leak = [findMachineId(), bootId(), `${os.tmpdir()}/`].find((fact) => fact !== null && text.includes(fact))
  if (leak) throw new Error(`a fixture would contain ${leak}: ${text.slice(text.indexOf(leak) - 80).slice(0, 200)}`)
  return text
}
