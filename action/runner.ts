/** The runner's protocol: inputs and state arrive in the environment, and results go to files and to stdout. */
import { appendFileSync } from 'node:fs'
import { hex } from '../src/lib/ids.ts'

export const input = (name: string): string => process.env[`INPUT_${name.toUpperCase()}`]?.trim() ?? ''

type StateName = 'leaseID' | 'createAttemptID' | 'leaseToken' | 'folder'
export const state = (name: StateName): string => process.env[`STATE_${name}`] ?? ''

export const runnerVariable = (name: string): string => {
  const value = process.env[name]
  if (!value) throw new Error(`${name} is not set: this program must be started by a GitHub Actions runner`)
  return value
}

/** The delimiter is random, so no value can end its block and set another name. */
const append = (variable: string, values: Record<string, string>): void => {
  const end = `leasehold_${hex(16)}`
  const blocks = Object.entries(values).map(([name, value]) => `${name}<<${end}\n${value}\n${end}\n`)
  appendFileSync(runnerVariable(variable), blocks.join(''))
}

export const saveState = (values: Partial<Record<StateName, string>>): void => append('GITHUB_STATE', values)
export const setOutputs = (values: Record<string, string>): void => append('GITHUB_OUTPUT', values)
export const addPath = (folder: string): void => appendFileSync(runnerVariable('GITHUB_PATH'), `${folder}\n`)

/** Line breaks are escaped, so the text cannot start another workflow command. */
const command = (name: string, text: string): void =>
  void process.stdout.write(`::${name}::${text.replaceAll(/[%\r\n]/g, encodeURIComponent)}\n`)

export const mask = (secret: string): void => command('add-mask', secret)
export const warn = (text: string): void => command('warning', text)
export const fail = (text: string): void => {
  command('error', text)
  process.exitCode = 1
}
export const say = (text: string): void => void process.stdout.write(`leasehold: ${text.replaceAll(/[\r\n]/g, ' ')}\n`)

/** For child processes, which must not inherit the `token` input. */
export const childEnvironment = (): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('INPUT_')))
