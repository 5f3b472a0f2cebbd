/** PostgreSQL and Redis as services, and an image with their clients. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { scratchFolder } from '../git.ts'

export const clientImage = 'leasehold-test-client:1'
export const db = { image: 'leasehold-test-postgres:1', port: 5432, env: { POSTGRES_PASSWORD: 'canary-password' } }
export const cache = { image: 'leasehold-test-redis:1', port: 6379 }

export const importServiceImages = (host) => {
  const { folder, remove } = scratchFolder()
  execFileSync(join(import.meta.dirname, 'service-images.sh'), [folder], { env: { ...process.env, DOCKER_HOST: host } })
  remove()
}
