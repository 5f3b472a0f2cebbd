/** Decides whether a workflow's step can run in a box, and writes it for `sh -e`. */
import { quote, shellWord } from '../../../lib/shell-variables.ts'
import { maskText } from '../job-command.ts'
import { runnerNeed } from './commands.ts'
import { isLiteral, isSkipped } from './expressions.ts'
import { addsPackageSource } from './packages.ts'
import { copyVariables, namesOutsideDatabase, outsideDatabases, type Variables } from './variables.ts'
import type { Step } from './workflow.ts'

export const usesDatabase = /\bdb:|migrat|seed|ecto\.|doctrine:|alembic|knex|drizzle-kit|prisma db|psql|createdb|pg_isready|mysql/

/** Whether a step would prepare a database that its variables place outside the box. */
export const preparesOutsideDatabase = ({ script, kind, calls, env }: Step, inherited: Variables, services: string[]): boolean => {
  const isAboutDatabase = usesDatabase.test([script, ...calls.map(({ command }) => command)].join('\n'))
  return kind === 'prepare' && outsideDatabases(isAboutDatabase ? { ...inherited, ...env } : env, services).length > 0
}

/** @returns why the step cannot be copied, or null. @param inherited the job's variables */
export const obstacleTo = (step: Step, inherited: Variables, services: string[]): string | null => {
  const { script, kind, folder, shell } = step
  const variables = { ...inherited, ...step.env }
  const { env } = copyVariables(variables, services)
  const missing = script.match(/(?<=\$\{?)\w+/g)?.find((name) => name in variables && !(name in env))
  const need = kind === 'packages' ? undefined : runnerNeed(script)
  if (kind === 'publish') return 'it may publish'
  if (addsPackageSource(script)) return 'it adds a package source'
  if (namesOutsideDatabase(script, services) || preparesOutsideDatabase(step, inherited, services))
    return 'it may use a database outside the box'
  if (isSkipped(step.condition) || (step.condition === 'unknown' && kind !== 'test')) return 'it has a condition'
  if (!isLiteral(script + folder)) return 'it has an expression'
  if (missing ?? need) return `it needs ${missing ?? need}`
  if (!/^(bash|sh|)$/.test(shell)) return `its shell is ${shell}`
  if (kind === 'test' && /shard|--splits|--only-group|NODE_INDEX/i.test(script)) return 'it runs a shard'
  if (kind === 'test' && /\|\|(?! *exit [1$])|set \+e|(?<!&)& *$/m.test(maskText(script))) return 'it may ignore failures'
  return null
}

/** A subshell keeps the folder and the variables from later steps. */
export const inFolder = (folder: string, script: string, env: Variables = {}): string => {
  const lines = [
    ...(folder ? [`cd ${shellWord(folder)}`] : []),
    ...Object.entries(env).map(([name, value]) => `export ${name}=${shellWord(value)}`),
  ]
  return lines.length === 0 || script === '' ? script : ['(', ...lines, script, ')'].join('\n')
}

/** Tests fail the job even where the workflow tolerates their failure, or loses it in a pipe. */
export const scriptOf = ({ script, kind, folder, shell, mayFail }: Step, env: Variables): string => {
  const code = maskText(script)
  const isSimple = !/[\n;&|!(){}[]/.test(code) && !/\$[{']/.test(script)
  const checksPipes = shell === 'bash' || (kind === 'test' && code.includes('|'))
  const command = isSimple ? script : `${checksPipes ? 'bash -o pipefail' : shell || 'bash'} -ec ${quote(script)}`
  if (mayFail && kind !== 'test') return inFolder(folder, `${command} || true`, env)
  const placed = inFolder(folder, command, env)
  // The inner shell would ignore the job's arguments. After a subshell, they are refused instead.
  return kind === 'test' && !isSimple && placed === command ? `(\n${command}\n)` : placed
}
