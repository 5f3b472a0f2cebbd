/** An example provider. Its account is a folder with a file `account`, and each box is a JSON file named after its attempt token. */
import { randomUUID } from 'node:crypto'
import { linkSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as kit from 'leasehold/provider'

const timing = { visibilitySeconds: 0, createDeadlineSeconds: 10, callDeadlineSeconds: 10, marginSeconds: 1 }
const noCommands = { kind: 'none', why: 'a file cannot run commands' }

const parseConfig = (given) => {
  const read = kit.readSettings('file', given)
  const folder = read.text('folder', [/^\//, 'an absolute path'])
  read.done()
  if (folder === null) throw new kit.ConfigError('folder is required')
  return { folder }
}

/** Throws if the account cannot be read, so that a missing folder never looks empty. */
const open = ({ folder }, { signal }) => {
  signal.throwIfAborted()
  const scope = `file:${readFileSync(join(folder, 'account'), 'utf8').trim()}`
  const names = () => readdirSync(folder).filter((name) => name.endsWith('.json'))
  const load = (name) => JSON.parse(readFileSync(join(folder, name), 'utf8'))
  const describe = (nativeId) => {
    const { id, name, createdAt, tags } = load(nativeId)
    return {
      resource: { scope, location: 'local', kind: 'box', nativeId, immutableId: id, facts: {} },
      tags: kit.ownershipOf(tags),
      // A copy has the same tags but another file name, so the name is the second proof of ownership.
      fixedAttemptToken: /^box-(\w+)\.json$/.exec(nativeId)?.[1] ?? null,
      providerState: 'present',
      existence: 'exists',
      labels: tags,
      ...(kit.isDirect(tags) ? { guard: noCommands } : {}),
      name,
      createdAt,
      attachedTo: [],
      reportOnly: null,
    }
  }
  const read = ({ nativeId, immutableId, ...where }) => {
    if (where.scope !== scope || where.location !== 'local' || where.kind !== 'box') throw new Error(`${nativeId} is not in ${scope}`)
    if (!names().includes(nativeId)) return { kind: 'absent', proof: `${folder} has no ${nativeId}`, contradictions: [] }
    const found = describe(nativeId)
    if (found.resource.immutableId !== immutableId) return { kind: 'replaced', why: `${nativeId} is now another box` }
    return { kind: 'present', found, contradictions: [] }
  }
  /** Writes a whole file or nothing. `link` refuses to overwrite, and `rename` replaces. */
  const save = (name, box, put) => {
    const draft = join(folder, randomUUID())
    writeFileSync(draft, JSON.stringify(box))
    try {
      put(draft, join(folder, name))
    } catch (error) {
      if (error.code !== 'EEXIST') throw error
    } finally {
      rmSync(draft, { force: true })
    }
  }
  const tagged = () =>
    names()
      .map(describe)
      .filter(({ tags }) => tags.ref !== null)
  return { scope, load, describe, read, save, tagged }
}

/** `cloudProvider` turns an exception into the outcome that claims nothing, such as `unknown`. */
export const createFileProvider = () =>
  kit.cloudProvider(
    { ...timing },
    {
      name: 'file',
      ownerKind: 'box',
      kinds: ['box'],
      locations: ['local'],
      backstop: 'none',
      createIsRepeatable: true,
      writesMac: true,
      writesLabels: true,
      parseConfig,
      topology: () => kit.oneMember('box'),
      access: () => noCommands,
      scope: async (config, call) => ({ kind: 'known', scope: open(config, call).scope, description: config.folder }),
      async doctor(config, call) {
        const { ok, failed } = kit.checksOf('file')
        try {
          return [ok('folder', `${open(config, call).tagged().length} boxes`)]
        } catch (error) {
          return [failed('folder', error)]
        }
      },
      async create(request, call) {
        let account
        try {
          account = open(request.config, call)
        } catch (error) {
          return kit.rejection(error)
        }
        const file = `box-${request.attemptToken}.json`
        account.save(file, { id: randomUUID(), name: request.name, createdAt: Date.now(), tags: kit.attemptTags(request) }, linkSync)
        return { kind: 'created', resource: account.describe(file).resource, ready: true }
      },
      async find(ref, config, call) {
        const all = open(config, call).tagged()
        return { kind: 'complete', found: all.filter(({ tags }) => tags.ref === ref), contradictions: [] }
      },
      read: async (resource, config, call) => open(config, call).read(resource),
      async remove(resource, config, call) {
        if (open(config, call).read(resource).kind === 'present') rmSync(join(config.folder, resource.nativeId))
        return { kind: 'gone', requestId: null }
      },
      async *list(_locations, config, call) {
        const pages = kit.pagesOf(async () => ({ items: open(config, call).tagged() }))
        yield* kit.listCell({ location: 'local', kind: 'box' }, pages, kit.listingFailure)
      },
      async relabel(resource, { labels }, config, call) {
        const account = open(config, call)
        const { kind, found } = account.read(resource)
        if (kind === 'absent') return { kind: 'ended', why: 'its file is gone' }
        if (!found?.guard) return { kind: 'replaced', why: 'it is not that direct box' }
        account.save(resource.nativeId, { ...account.load(resource.nativeId), tags: { ...found.labels, ...labels } }, renameSync)
        return { kind: 'moved' }
      },
    },
  )
