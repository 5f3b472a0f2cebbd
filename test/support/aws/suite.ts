/** Suites that run against moto. One moto serves the whole run, and each proxy has its own account in it. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { inject } from 'vitest'
import { ask } from '../services/on-demand.ts'
import { serviceOr } from '../services/skip.ts'
import { installMoto, programs } from './moto.ts'
import { startAwsProxy, type AwsProxy } from './proxy.ts'

export const withAws = (title: string, body: () => void): void =>
  serviceOr('moto', inject('moto').socket !== null, installMoto)(title, body)

/** Stop it after the test. */
export const newAwsAccount = async (): Promise<AwsProxy> => startAwsProxy((await ask<{ url: string }>(inject('moto'))).url)

/** Runs the `aws` CLI against the proxy and parses its output. */
export const awsCli = async <T>({ env, url }: AwsProxy, ...args: string[]): Promise<T> => {
  const command = [...args, '--endpoint-url', url, '--output', 'json']
  const options = { env: { ...env, AWS_DEFAULT_REGION: env['AWS_REGION'] }, maxBuffer: 1 << 26 }
  const { stdout } = await promisify(execFile)(join(programs, 'aws'), command, options)
  return JSON.parse(stdout || 'null') as T
}
