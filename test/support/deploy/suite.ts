/** The run's images and the deployment tools, for the suites that need them. */
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { inject } from 'vitest'
import { ask } from '../services/on-demand.ts'
import { forRelease, serviceOr } from '../services/skip.ts'
import { patience } from '../until.ts'
import { leaseholdImage, root, standIns } from './image.ts'

const programs = join(root, '.tmp/deploy/bin')
export const buildDeadlineMs = 600_000 * patience

/** The image and the services' stand-ins. The first caller of a run waits for the build, unless `LEASEHOLD_TEST_IMAGE` names an archive. */
export const imageArchives = async (): Promise<string[]> => [
  process.env.LEASEHOLD_TEST_IMAGE ?? (await ask<{ archive: string }>(inject('image'))).archive,
  join(standIns, 'services.tar'),
]

export const toolSuite = forRelease(
  serviceOr(
    'helm and docker-compose',
    existsSync(join(programs, 'helm')),
    'micromamba create -p .tmp/deploy -c conda-forge kubernetes-helm actionlint docker-compose',
  ),
)

/** Runs helm or docker-compose with only these variables. */
export const tool = async (name, words, env = {}) => (await promisify(execFile)(join(programs, name), words, { env })).stdout

/** The chart and these values, as arguments for helm. The image is the run's. */
export const helmValues = (values) => {
  const [repository, tag] = leaseholdImage.split(':')
  const settings = Object.entries({ image: { repository, tag }, ...values })
  return [join(root, 'deploy/helm/leasehold'), ...settings.map(([key, value]) => `--set-json=${key}=${JSON.stringify(value)}`)]
}
