/** moto, an EC2 and STS emulator from conda-forge. `.ci/run` installs it, with the `aws` CLI, in `.tmp/aws`. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { freePort } from '../coordinator.ts'
import { until } from '../until.ts'

export const programs = resolve(import.meta.dirname, '../../../.tmp/aws/bin')
export const installMoto = 'micromamba create --prefix "$PWD/.tmp/aws" --channel conda-forge moto=5.1.22 flask flask-cors awscli'

export const motoProblem = (): string | null => (existsSync(join(programs, 'moto_server')) ? null : `${programs} has no moto_server`)

/** Keeps every AWS client away from real credentials and from the metadata service. */
export const isolated = {
  AWS_ACCESS_KEY_ID: 'dummy',
  AWS_SECRET_ACCESS_KEY: 'dummy',
  AWS_SESSION_TOKEN: '',
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  AWS_REGION: 'us-east-1',
}

export const startMoto = async (): Promise<{ url: string; stop: () => Promise<void> }> => {
  const port = await freePort()
  const url = `http://127.0.0.1:${port}`
  const env = {
    ...process.env,
    ...isolated,
    MOTO_AMIS_PATH: join(import.meta.dirname, 'images.json'),
    // Without these moto accepts any image, instance type and key name.
    MOTO_ENABLE_AMI_VALIDATION: 'true',
    MOTO_EC2_ENABLE_INSTANCE_TYPE_VALIDATION: 'true',
    MOTO_ENABLE_KEYPAIR_VALIDATION: 'true',
  }
  const child = spawn(join(programs, 'moto_server'), ['-H', '127.0.0.1', '-p', String(port)], { env, stdio: 'ignore' })
  const closed = once(child, 'close')
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL')
    await closed
  }
  const isUp = () =>
    fetch(`${url}/moto-api/`).then(
      ({ ok }) => ok,
      () => false,
    )
  await until(isUp, 'moto listens', 60_000).catch(async (error: unknown) => {
    await stop()
    throw error
  })
  return { url, stop }
}
