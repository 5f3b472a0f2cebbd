/** Runs the conformance suite. The world acts on the folder directly, as another user of a real service would. */
import { randomUUID } from 'node:crypto'
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { loadConformance } from 'leasehold/provider'
import { createFileProvider } from './provider.js'

const conformance = await loadConformance()

conformance('file', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'file-provider-'))
  const at = (name) => join(folder, name)
  const tagsOf = (name) => JSON.parse(readFileSync(at(name), 'utf8')).tags
  const add = (tags) => {
    const name = `${randomUUID()}.json`
    writeFileSync(at(name), JSON.stringify({ id: name, name, createdAt: 1, tags }))
    return name
  }
  writeFileSync(at('account'), 'one')
  return {
    provider: createFileProvider(),
    config: { folder },
    states: { present: 'exists' },
    async unmanaged() {
      const nativeId = add({})
      const identity = { scope: 'file:one', location: 'local', kind: 'box', nativeId, immutableId: 'guessed', facts: {} }
      return { identity, exists: () => existsSync(at(nativeId)) }
    },
    lies: (resource, other) => [
      ['another account', { ...resource, scope: 'file:two' }],
      ['the id of another box', { ...resource, immutableId: other.immutableId }],
    ],
    kill: async ({ nativeId }) => rmSync(at(nativeId)),
    count: async (ref) => readdirSync(folder).filter((name) => name.endsWith('.json') && tagsOf(name).leasehold_ref === ref).length,
    copy: async ({ nativeId }) => add(tagsOf(nativeId)),
    tagged: async (ref) => add({ leasehold_ref: ref }),
    async breakListing() {
      writeFileSync(at('broken.json'), '{')
      return async () => rmSync(at('broken.json'))
    },
    async loseAccount() {
      renameSync(folder, `${folder}.away`)
      return async () => renameSync(`${folder}.away`, folder)
    },
    dispose: async () => rmSync(folder, { recursive: true }),
  }
})
