/** `leasehold restore`. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { act, type Cli } from './support/cli.ts'
import { examples } from './support/options.ts'
import { sqliteFolder, withFolder } from './support/sqlite-folder.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      'Replace the SQLite database with a backup. The replaced database is kept, and a running coordinator restarts by itself. Existing resources are not deleted until you adopt the restored database.',
    )
    .argument('<file>', 'a file written by "leasehold backup"')
    .option('--yes', 'replace the database without asking')
  examples(withFolder(command), 'restore before-upgrade.db', 'restore backup.db --data ./data --yes')
  act(command, async (flags, file = '') => {
    const data = await sqliteFolder(cli, flags, 'pg_restore')
    const restored = await (await import('./serve/restore.ts')).restore(cli, flags, resolve(cli.io.folder, file), data)
    const { replaced, adminTokenFile, coordinator } = restored
    const lines = [
      `Restored installation ${restored.installation} in ${data}.`,
      ...(replaced === null ? [] : [`The replaced database is in ${replaced}.`]),
      ...(adminTokenFile === null ? [] : [`Wrote a new admin token to ${adminTokenFile}.`]),
      `Removals of existing resources are stopped. ${coordinator === 'stopped' ? 'Start "leasehold serve", check' : 'Check'} "leasehold list --all" and "leasehold sweep",`,
      'hold what must stay, then run: leasehold admin installation adopt --original-is-stopped --reason restore',
    ]
    cli.show(flags, restored, () => `${lines.join('\n')}\n`)
  })
}
