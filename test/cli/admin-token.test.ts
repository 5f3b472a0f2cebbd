import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { ensureAdminToken } from '../../src/cli/serve/admin-token.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { needsAdminToken } from '../../src/engine/admin/index.ts'
import { silentLog } from '../../src/engine/context.ts'
import { secret } from '../../src/lib/ids.ts'
import { scratchFolder } from '../support/git.ts'
import { eachStore } from '../support/stores.ts'

eachStore('adminTokenFile at the first start', (open) => {
  it('is blamed for a missing or invalid token, but not for a database failure', async () => {
    const { folder, remove } = scratchFolder()
    onTestFinished(remove)
    const file = join(folder, 'token')
    const store = await open()
    const { context } = await createEngine({ store, providers: [], log: silentLog, version: 'test' })
    const start = () => ensureAdminToken(context, { adminTokenFile: { value: file, origin: 'line 1' }, localBackend: { value: false } })

    await expect(start()).rejects.toThrow('line 1: cannot use adminTokenFile: ENOENT')
    writeFileSync(file, 'short\n')
    await expect(start()).rejects.toThrow('line 1: cannot use adminTokenFile: the admin token is invalid')
    writeFileSync(file, `${secret('lhx_')}\n`)
    const failure = new Error('the disk is full')
    vi.spyOn(context.store, 'write').mockRejectedValueOnce(failure)
    await expect(start()).rejects.toBe(failure)
    await start()
    expect(await needsAdminToken(context)).toBe(false)
  })
})
