/** Decides which variables and addresses of a workflow may reach a box. */
import { isLiteral, shardName } from './expressions.ts'
import type { Variables } from './workflow.ts'

const databaseVariable =
  /(^|_)(DB|DATABASE|DATASOURCE|PG|POSTGRES(QL)?|MYSQL|MARIADB|MSSQL|MONGO(DB)?|REDIS|ELASTIC(SEARCH)?)(_\w*)?(HOST(NAME|ADDR|S)?|SERVER|ADDR(ESS)?|UR[LI]|CONN(ECTION)?_?STR(ING)?)(_|$)|(?<!SENTRY_)DSN$/i
const addresses = [
  /\b(?:postg\w+|pgsql|mysql\d?|mariadb|mongodb|rediss?|amqps?|sqlserver|mssql|ecto|jdbc:\w+)(?:\+\w+)?:\/\/(?:[^\s/]*@)?([^\s/?;"']*)/g,
  /\b(?:psql|createdb|pg_\w+|mysql\w*|redis-cli|mongosh)\b.*? (?:-h|--host)[= ]?["']?([^\s"']+)/g,
  /(?:\b(?:[Hh]ost|[Ss]erver|SERVER(?=.*;))[=:] *|@tcp\()(?:tcp:)?([\w.-]+)/g,
]

/** Whether a script, or a `NAME=VALUE`, has the address of a database other than these services. */
export const namesOutsideDatabase = (text: string, services: string[]): boolean => {
  const assigned = [...text.matchAll(/(\w+)=["']?(?:(?!sqlite|file)[\w+]+:\/\/(?:\S*@)?)?(\w[\w.-]*)(?::\d+)?(?=[\s"'/,]|$)/g)]
  const hosts = [
    ...assigned.filter(([, name = '']) => databaseVariable.test(name)).map(([, , host = '']) => host),
    ...addresses.flatMap((pattern) => Array.from(text.matchAll(pattern), ([, host = '']) => host)),
  ].flatMap((list) => list.replaceAll(/:(\d+|\$[^,]*)(?=,|$)/g, '').split(','))
  return hosts.some(
    (host) => !/^(|localhost|127[\d.]+|0\.0\.0\.0|\[::1\]|[$/%].*|.*\.(db|sqlite3?))$/.test(host) && !services.includes(host),
  )
}

/** An address from a secret counts as outside the box. */
export const outsideDatabases = (variables: Variables, services: string[]): string[] =>
  Object.entries(variables)
    .filter(([name, value]) => (!isLiteral(value) && databaseVariable.test(name)) || namesOutsideDatabase(`${name}=${value}`, services))
    .map(([name]) => name)

/** @returns the variables that can be copied, and a note without the value for each other one */
export const copyVariables = (variables: Variables, services: string[]): { env: Variables; gaps: string[] } => {
  const outside = outsideDatabases(variables, services)
  const env: Variables = {}
  const gaps: string[] = []
  for (const [name, value] of Object.entries(variables)) {
    if (outside.includes(name)) gaps.push(`the variable ${name} may name a database outside the box; point it at a service`)
    else if (shardName.test(name) || /--(shard|splits)\b/.test(value)) gaps.push(`the variable ${name} selects a shard of the tests`)
    else if (!isLiteral(value)) gaps.push(`the variable ${name} is not a literal; set it under env`)
    else if (/^(?!LEASEHOLD_|_lh_)[A-Za-z_]\w*$/.test(name)) env[name] = value
    else gaps.push(`the variable ${name} has a name that a box cannot take`)
  }
  return { env, gaps }
}
