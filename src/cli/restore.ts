/** `leasehold restore`. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { act, type Cli } from './support/cli.ts'
import { examples } from './support/options.ts'
import { sqliteFolder, withFolder } from './settings/sqlite-folder.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      'Replace the SQLite database with a backup. The replaced database is kept, and a running coordinator restarts by itself. Existing resources are not deleted until you adopt the restored database.',
    )
    .argument('<file>', 'a file written by "leasehold backup"')
    .option('--fork', "make a test copy in a new data folder: a separate installation that never deletes the original's resources")
    .option('--yes', 'replace the database without asking')
  examples(withFolder(command), 'restore before-upgrade.db', 'restore backup.db --data ./copy --fork')
  act(command, async (flags, file = '') => {
    const data = await sqliteFolder(cli, flags, 'pg_restore')
    const restored = await (await import('./serve/restore.ts')).restore(cli, flags, resolve(cli.io.folder, file), data)
    const { replaced, adminTokenFile, coordinator } = restored
    const next = flags['fork']
      ? ['The copy is a separate installation, and its fleets are paused. Serve it on another port.']
      : [
          `Removals of existing resources are stopped. ${coordinator === 'stopped' ? 'Start "leasehold serve", and check' : 'Check'} "leasehold list --all" and "leasehold sweep --all-projects".`,
          'Boxes that are newer than the backup appear only in "leasehold findings", after that sweep. Preview what adoption deletes and holds:',
          '  leasehold admin installation adopt --reason restore',
          'Protect boxes that must stay with "leasehold hold add". If no coordinator uses the original database any more, run:',
          '  leasehold admin installation adopt --original-is-stopped --reason restore',
          'Then delete the newer boxes that are no longer used with "leasehold discard ID... --reason TEXT".',
          ...(replaced === null ? ['For a test copy beside the original, do not start this one: restore again with --fork.'] : []),
        ]
    const lines = [
      `Restored installation ${restored.installation} in ${data}.`,
      ...(replaced === null ? [] : [`The replaced database is in ${replaced}.`]),
      ...(adminTokenFile === null ? [] : [`Wrote a new admin token to ${adminTokenFile}.`]),
      ...next,
    ]
    cli.show(flags, restored, () => `${lines.join('\n')}\n`)
  })
}
