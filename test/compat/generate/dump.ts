/** Databases as SQL text. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { postgresPrograms } from '../../support/services/postgres.ts'

/** @param first statements to run before the dump */
export const dumpSqlite = (path: string, first: string): string => {
  using database = new DatabaseSync(path)
  database.exec(first)
  const column = (query: string) =>
    database
      .prepare(query)
      .all()
      .map((row) => String(Object.values(row)[0]))
  const schema = column("select sql from sqlite_schema where sql is not null and name != 'sqlite_sequence' order by rowid")
  const tables = column("select name from sqlite_schema where type = 'table' order by name = 'sqlite_sequence', rowid")
  const rows = tables.flatMap((table) => {
    const values = column(`select name from pragma_table_info('${table}')`).map((name) => `quote("${name}")`)
    const inserts = column(`select concat_ws(',', ${values.join()}) from ${table}`).map((row) => `insert into ${table} values (${row})`)
    return table === 'sqlite_sequence' ? ['delete from sqlite_sequence', ...inserts] : inserts
  })
  const version = `pragma user_version = ${column('pragma user_version').join()}`
  return [version, ...schema.map((text) => text.replaceAll(/\s+/g, ' ')), ...rows].map((line) => `${line};\n`).join('')
}

/** Leaves out comments and the session settings, which differ between PostgreSQL versions. */
export const dumpPostgres = (url: string, first: string): string => {
  const run = (program: string, ...args: string[]) =>
    execFileSync(join(postgresPrograms() ?? '', program), [...args, url], { encoding: 'utf8' })
  run('psql', '--no-psqlrc', '--command', first)
  return run('pg_dump', '--inserts', '--no-owner', '--no-privileges')
    .replaceAll(/^(--|\\|SET |SELECT pg_catalog\.set_config).*\n|^\n/gm, '')
    .replaceAll(/\n( {4}|(?=\)))/g, ' ')
}
