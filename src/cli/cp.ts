/** `leasehold cp SOURCE... DESTINATION`: copies between this machine and a lease's box. */
import { existsSync } from 'node:fs'
import { isAbsolute, posix, resolve } from 'node:path'
import { Option, type Command } from 'commander'
import type { BoxContext } from '../box/context.ts'
import { hasCode } from '../box/errors.ts'
import { beginSave } from '../box/saves.ts'
import { copyOutOfStopped } from '../box/stopped-copy.ts'
import { isProcessBox } from '../box/transport.ts'
import { noteCopied } from '../box/tree/copied.ts'
import { protectionOf } from '../box/tree/pairing.ts'
import { type CopiedBox, noteFetched, noteMissing } from '../box/unsaved.ts'
import type { LeaseHandle } from '../leasing/handle.ts'
import type { Access } from '../model/wire/index.ts'
import { requireClaim, useBox, type UsedBox } from './leasing/use-box.ts'
import { withConnectTimeout } from './run.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, messageOf, usageError } from './support/errors.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { copyIn, copyOut, type Copied, type Copy } from '../box/transfer/copy.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      "Copy files and folders into or out of a lease's box, like cp -R. A path in the box is LEASE:PATH, absolute or relative to its " +
        'working folder. Files of the same name are overwritten, but not a .git on this machine. A stopped Docker or process box is read without starting it.',
    )
    .usage('[options] <source...> <destination>')
    .argument('<path...>', 'the sources, then the destination; write a local path that contains a colon as ./PATH')
    .option('--reclaim', "take over the lease's claim from another repository")
    .option('-q, --quiet', 'print only warnings and errors')
    .addOption(new Option('-r, --recursive').hideHelp())
  withJson(withConnection(withConnectTimeout(command)))
  examples(command, 'cp ./data.csv brave-otter:input/', 'cp brave-otter:out .', 'cp "brave-otter:logs/*.log" ./logs')
  act(command, (flags, ...paths) => copy(cli, flags, paths))
}

const placeOf = (text: string): { lease: string | undefined; path: string } => {
  const [, lease, path = text] = /^(\w[\w-]*|\.):(.*)$/s.exec(text) ?? []
  return { lease, path }
}

const copy = async (cli: Cli, flags: Flags, words: string[]): Promise<void> => {
  if (words.includes('')) throw usageError('a path is empty; write . for the current folder')
  const sources = words.map(placeOf)
  const destination = sources.pop()
  const from = sources[0]?.lease
  const lease = destination?.lease ?? from
  if (
    !destination ||
    lease === undefined ||
    sources.length === 0 ||
    (destination.lease && from) ||
    sources.some((one) => one.lease !== from)
  )
    throw usageError(
      'either the destination or all sources must be in one box: "leasehold cp PATH LEASE:PATH" or "leasehold cp LEASE:PATH PATH"',
    )
  // Not normalized, because a final `/.` has a meaning.
  const local = (path: string): string => (isAbsolute(path) ? path : `${cli.io.folder}/${path}`)
  const missing = from === undefined && sources.find(({ path }) => !existsSync(local(path)))
  if (missing) throw usageError(`${missing.path}: no such file or folder on this machine`)
  const intoFolder = sources.length > 1 || destination.path.endsWith('/')
  const target = resolve(cli.io.folder, destination.path)
  const copyEach = async (context: BoxContext, box: CopiedBox, copyOne: (path: string) => Promise<Copied>): Promise<void> => {
    let files = 0
    const noteSaved = from ? await beginSave(context, box) : undefined
    for (const [at, { path }] of sources.entries()) {
      const copied = await cli.waiting(flags, 'Copying', copyOne(path)).catch(async (error: unknown) => {
        if (from && hasCode(error, 'file_not_found')) await noteMissing(context, box, path)
        throw new CliError(`failed to copy ${path || '.'}: ${messageOf(error)}`)
      })
      // A copy that the next sources may overwrite does not count as saved.
      const namesake = sources.slice(at + 1).find((later) => later.path !== path && posix.basename(later.path) === posix.basename(path))
      if (from && namesake) cli.warn(`${namesake.path} may overwrite the copy of ${path}. To keep both, copy each to its own folder`)
      if (from && !namesake) {
        noteSaved?.(copied.stamps ?? [])
        if (copied.isWhole !== false) await noteFetched(context, box, [path])
      }
      files += copied.files
      if (!flags['quiet'] && !flags.json) cli.say(copied.summary)
      for (const warning of copied.warnings) cli.warn(warning)
    }
    cli.show(flags, { files }, () => '')
  }
  const inRunning = async ({ handle, context, connection, signal }: UsedBox): Promise<void> => {
    if (!from) await requireClaim(handle, flags)
    const how: Copy = {
      box: connection.shell(signal),
      sharesFiles: isProcessBox(connection.access),
      protection: protectionOf(context, connection.lease),
      onCopiedIn: (sizes) => noteCopied(context, connection, sizes),
      intoFolder,
    }
    return copyEach(context, connection, (path) => (from ? copyOut(how, path, target) : copyIn(how, local(path), destination.path)))
  }
  const fromStopped = ({ holder, lease: found }: LeaseHandle, access: Access, signal: AbortSignal): Promise<void> =>
    copyEach(holder, { lease: found, access }, (path) =>
      copyOutOfStopped({ ...holder, access, protection: protectionOf(holder, found), intoFolder, signal }, path, target),
    )
  await useBox(cli, flags, lease, 'renew', inRunning, from ? fromStopped : undefined)
}
