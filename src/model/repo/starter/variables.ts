/** Decides which variables and addresses of a workflow may reach a box. */
import { isLiteral, shardName } from './expressions.ts'
import { action, missingService, type Note, remark } from './notes.ts'

export type Variables = Record<string, string>

const databaseVariable =
  /(^|_)(DB|DATABASE|DATASOURCE|PG|POSTGRES(QL)?|MYSQL|MARIADB|MSSQL|MONGO(DB)?|REDIS|ELASTIC(SEARCH)?)(_\w*)?((?<!ROOT_)HOST(NAME|ADDR|S)?|SERVER|ADDR(ESS)?|UR[LI]|CONN(ECTION)?_?STR(ING)?)(_(?!AUTH|PORT|USER|PASS|VERSION|MODE|TIMEOUT|ID$)|$)|(?<!SENTRY_)DSN$/i
const addresses = [
  /\b(?:postg\w+|pgsql|mysql\d?|mariadb|mongodb|rediss?|amqps?|sqlserver|mssql|ecto|jdbc:\w+)(?:\+\w+)?:\/\/(?:[^\s/]*@)?([^\s/?;"']*)/g,
  /\b(?:psql|createdb|pg_\w+|mysql\w*|redis-cli|mongosh)\b.*? (?:-h|--host)[= ]?["']?([^\s"']+)/g,
  /(?:\b(?:(?<!auth-)[Hh]ost|[Ss]erver|SERVER(?=.*;))[=:] *|@tcp\()(?:tcp:)?([\w.-]+)/g,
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

/** Whether a variable puts an application or a test runner into test mode, which a development server must not get. */
export const isMode = (name: string, value: string): boolean =>
  /^(CI|TESTING|(NODE|RAILS|RACK|MIX|APP|FLASK|BABEL|GO)_ENV|DJANGO_(SETTINGS_MODULE|CONFIGURATION)|SPRING_PROFILES_ACTIVE)$/.test(name) ||
  (/(^|_)(ENV|ENVIRONMENT|MODE|STAGE|PROFILE)$/.test(name) && /^(test|testing|ci)$/i.test(value))

/** Whether a variable tells an application how to reach a service. */
export const isServiceSetting = (name: string, value: string): boolean =>
  databaseVariable.test(name) || /^(DB_|DATABASE_|PG|POSTGRES|MYSQL|MONGO|REDIS)/.test(name) || /localhost|127\.0\.0\.1/.test(value)

/** These serve only GitHub, a cache or a report. */
const reportingVariable = /^(GITHUB|GH|CODECOV|COVERALLS|CC_TEST|SONAR|TURBO|NX|BUILDKITE|DD)_|(SHA|BRANCH|REF|COMMIT|VERSION)$/

/** @returns the variables that can be copied, and a note without the value for each other one */
export const copyVariables = (variables: Variables, services: string[]): { env: Variables; notes: Note[] } => {
  const outside = outsideDatabases(variables, services)
  const env: Variables = {}
  const notes: Note[] = []
  for (const [name, value] of Object.entries(variables)) {
    const note = reportingVariable.test(name) ? remark : action
    if (outside.includes(name))
      notes.push(
        missingService(`any tests that need ${name}, which may name a database outside the box`, 'point it at a service under env'),
      )
    else if (shardName.test(name) || /--(shard|splits)\b/.test(value))
      notes.push(remark(`the variable ${name} selects a shard of the tests`))
    else if (!isLiteral(value)) notes.push(note(`the variable ${name} is not a literal; set it under env`))
    else if (/^(?!LEASEHOLD_|_lh_)[A-Za-z_]\w*$/.test(name)) env[name] = value
    else notes.push(note(`the variable ${name} has a name that a box cannot take`))
  }
  return { env, notes }
}
