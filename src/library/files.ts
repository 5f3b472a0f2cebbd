/** Single files, copies and the sync. */
import { existsSync, statSync } from 'node:fs'
import { isAbsolute, resolve } from 'node:path'
import { gitVariables } from '../box/command.ts'
import { BoxError, invalidInput } from '../box/errors.ts'
import { restoreIdleTimeout } from '../box/idle-timeout.ts'
import { type Copied, type Copy, copyIn, copyOut } from '../box/transfer/copy.ts'
import { readBoxFile } from '../box/transfer/read-file.ts'
import { writeBoxFile } from '../box/transfer/write-file.ts'
import { isProcessBox } from '../box/transport.ts'
import { stateFolder } from '../box/tree/box-list.ts'
import { noteCopied } from '../box/tree/copied.ts'
import { protectionOf } from '../box/tree/pairing.ts'
import { syncBack } from '../box/tree/return.ts'
import { prepareTree } from '../leasing/run/prepare.ts'
import { readDefaults } from '../leasing/repo/file.ts'
import { installApproval, isApproved } from '../leasing/settings/approvals.ts'
import { repositoryRoot } from '../lib/git-root.ts'
import type { Abortable, Box, SyncOptions, SyncResult } from './api.ts'
import { checkBytes, checkFlags, checkKeys, checkNumber, checkPath, checkSyncOptions, checkVariables } from './checks.ts'
import { trackDownload } from './downloads.ts'
import type { Use } from './use.ts'

const copy = async (use: Use, options: Abortable, work: (how: Copy) => Promise<Copied>): Promise<Copied> => {
  const { connection } = use
  const copied = await use.call(options.signal, 'transfer_failed', (signal) =>
    work({
      box: connection.shell(signal, use.subfolder),
      sharesFiles: isProcessBox(connection.access),
      intoFolder: true,
      protection: protectionOf(use.context, connection.lease),
      onCopiedIn: (sizes) => noteCopied({ ...use.context, folder: use.synced?.folder ?? use.context.folder }, connection, sizes),
    }),
  )
  for (const warning of copied.warnings) use.context.reporter.warn(warning)
  return copied
}

const byHand = `Use download() for the files that you need. Edits that a sync replaced are in the box's ${stateFolder}/replaced-*.tar`

const sync = async (use: Use, given: string, options: SyncOptions): Promise<SyncResult> => {
  checkSyncOptions(options)
  const { connection } = use
  const folder = resolve(checkPath('the folder', given))
  if (!statSync(folder, { throwIfNoEntry: false })?.isDirectory()) throw invalidInput(`${folder} is not a folder on this machine`)
  const variables = checkVariables(options.env)
  const isLocal = isProcessBox(connection.access)
  return await use.call(options.signal, 'sync_failed', async (signal) => {
    const { file, defaults } = await readDefaults(folder, (text) => use.context.reporter.warn(text))
    const install = options.install !== false && defaults.install
    if (file !== null && install && isLocal && !options.trust && !isApproved(use.io, installApproval(file, install)))
      throw new BoxError(
        'approval_needed',
        `${file} runs ${JSON.stringify(install.run)} on this machine, without a sandbox. Approve it by running ` +
          '"leasehold run --provider process --sync -- true" there in a terminal, or pass trust: true or install: false',
      )
    const excludes = (defaults.exclude ?? []).concat(options.exclude ?? [])
    const git = options.git ?? defaults.sync === 'git'
    const settings = { git, excludes, limitBytes: defaults.syncLimit }
    use.variables = { ...gitVariables(connection, git), ...use.variables }
    const { subfolder, record } = await prepareTree(use.handle, connection, {
      folder,
      sync: settings,
      install: install || undefined,
      variables: { ...use.variables, ...variables },
      isLibrary: true,
      replacesEdits: options.replace,
      turn: use.calls === 1 ? 'first' : 'later',
      signal,
    })
    use.subfolder = isLocal ? folder : subfolder
    if (record) use.synced = { folder, settings, record }
    await restoreIdleTimeout(use.context, connection.lease)
    return { left: record?.spared.toSorted() ?? [] }
  })
}

export const filesOf = (use: Use): Pick<Box, 'readFile' | 'writeFile' | 'sync' | 'syncBack' | 'upload' | 'download'> => ({
  sync: (folder = '.', options = {}) => sync(use, folder, options),
  async syncBack(options = {}) {
    checkKeys(options, ['folder', 'signal'])
    const folder = resolve(checkPath('folder', options.folder ?? use.synced?.folder ?? '.'))
    const own = use.synced && repositoryRoot(use.synced.folder) === repositoryRoot(folder) ? use.synced : undefined
    if (own) use.syncBackFailure = 'unrecorded'
    const onRecorded = (): void => {
      use.syncBackFailure = 'none'
    }
    return await use.call(options.signal, 'transfer_failed', async (signal) => {
      const settings = own?.settings ?? {
        git: false,
        limitBytes: (await readDefaults(folder, (text) => use.context.reporter.warn(text))).defaults.syncLimit,
      }
      const returned = await syncBack({ ...use.context, folder }, use.connection, {
        by: { kind: 'fetch', synced: own?.record, onRecorded },
        sync: settings,
        wasAlone: use.handle.isOwn,
        signal,
      })
      if ('refusal' in returned) throw new BoxError('transfer_failed', `nothing was synced back: ${returned.refusal}. ${byHand}`)
      await restoreIdleTimeout(use.context, use.connection.lease)
      const { written, deleted, conflicts, savedTo, notReturned, backups, summary } = returned
      return { written, deleted, conflicts, savedTo, notReturned, backups, message: summary }
    })
  },
  async readFile(path, options = {}) {
    checkKeys(options, ['maxBytes', 'signal'])
    checkPath('the path', path)
    const limit = checkNumber('maxBytes', options.maxBytes ?? 100e6, 0)
    return await use.call(options.signal, 'transfer_failed', (signal) =>
      readBoxFile(use.connection.shell(signal, use.subfolder), path, limit),
    )
  },
  async writeFile(path, content, options = {}) {
    if (/(^|\/)\.{0,2}$|^~$/.test(checkPath('the path', path))) throw invalidInput(`${path} is a folder; name a file in it`)
    const bytes = checkBytes('the content', content)
    checkKeys(options, ['inPlace', 'signal'])
    checkFlags(options, 'inPlace')
    await use.call(options.signal, 'transfer_failed', (signal) =>
      writeBoxFile(use.connection.shell(signal, use.subfolder), path, bytes, options.inPlace ? 'in-place' : 'replace'),
    )
  },
  async upload(source, folder = '.', options = {}) {
    checkKeys(options, ['signal'])
    // Not normalized, because a final `/.` stands for a folder's contents.
    const local = isAbsolute(checkPath('the source', source)) ? source : `${process.cwd()}/${source}`
    if (!existsSync(local)) throw new BoxError('file_not_found', `${source}: no such file or folder on this machine`)
    await copy(use, options, (how) => copyIn(how, local, checkPath('the folder', folder)))
  },
  async download(source, folder = '.', options = {}) {
    const local = resolve(checkPath('the folder', folder))
    checkKeys(options, ['signal'])
    await trackDownload(use, checkPath('the source', source), async () => {
      if (existsSync(local) && !statSync(local).isDirectory())
        throw invalidInput(`${local} is not a folder on this machine; name the folder to download into`)
      return await copy(use, options, (how) => copyOut(how, source, local))
    })
  },
})
