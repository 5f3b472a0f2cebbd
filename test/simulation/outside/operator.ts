/** An operator who only runs the commands that Leasehold prints. */
import { addBackend, closeRemoval, deleteBackend, removeHold, runDoctor } from '../../../src/engine/admin/index.ts'
import { updateBackend } from '../../../src/engine/admin/backends/update.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { listMachines } from '../../../src/engine/explain/machines.ts'
import { releaseLease } from '../../../src/engine/leases/index.ts'
import { root } from '../../support/engine.ts'
import type { Case } from '../cases/support.ts'

export const operatorOf = (one: Case) => {
  const context = () => one.engine.context
  const commands: [RegExp, (id: string) => Promise<{ warnings?: string[] }>][] = [
    [/leasehold hold remove (\w+)/g, (id) => removeHold(context(), root, id)],
    [/leasehold stop (lh_\w+)\b(?! --retain)/g, (id) => releaseLease(context(), root, id, { delete: true })],
    [/leasehold admin removals close (\w+)/g, (id) => closeRemoval(context(), root, id, { reason: 'the account is gone' })],
    [/leasehold backend update (\w+) --new-account/g, (name) => updateBackend(context(), root, name, { newAccount: true })],
    [/leasehold backend remove (\w+)/g, (name) => deleteBackend(context(), root, name)],
  ]
  const operator = {
    /** Every warning and error so far. */
    printed: [] as string[],
    ran: [] as string[],
    /** Runs the commands in a text, and then those in their warnings and errors. */
    async follow(text: string, depth = 2) {
      for (const [pattern, run] of depth === 0 ? [] : commands)
        for (const [command, id] of text.matchAll(pattern)) {
          operator.ran.push(command)
          const answer = await run(id).then(
            (result) => result?.warnings?.join('\n') ?? '',
            (error) => error.message,
          )
          operator.printed.push(answer)
          await operator.follow(answer, depth - 1)
        }
    },
    machines: () => listMachines(context(), root, { sort: 'name', order: 'asc', limit: 500, offset: 0 }),
    explain: (key: string) => explainKey(context(), root, key, new AbortController().signal),
    doctor: async () =>
      (await runDoctor(context(), root, null)).filter(({ level, name }) => level !== 'ok' && name !== 'clocks' && name !== 'database'),
    add: (config = {}) =>
      addBackend(context(), root, { name: 'local', provider: 'simulated', config: { path: one.cloud.path, ...config } }),
  }
  return operator
}
