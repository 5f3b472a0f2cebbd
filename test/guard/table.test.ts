import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { renderTable } from '../../src/guard/table.ts'
import { decideDirect, directTable } from '../../src/model/direct/table.ts'
import { tableCases, tableNowSeconds } from '../support/direct-table.ts'
import { runIn, shells } from './shells.ts'

/** Arguments are keys and values; `--` ends one set of labels. No program can be found, so only builtins run. */
const driver = `
set -u
PATH=/nonexistent
lh_forget
while [ $# -gt 0 ]; do
  if [ "$1" = -- ]; then
    lh_decide ${tableNowSeconds}
    echo "$lh_action|$lh_reason|$lh_why"
    lh_forget
    shift
  else
    lh_label "$1" "$2"
    shift 2
  fi
done
`

describe.each(shells)('the decision table in %s', (shell) => {
  const decide = (all: Record<string, string>[], table = directTable) => {
    const ran = runIn(
      shell,
      renderTable(table) + driver,
      all.flatMap((labels) => [...Object.entries(labels).flat(), '--']),
    )
    expect(ran).toMatchObject({ status: 0, stderr: '' })
    return ran.stdout
      .trimEnd()
      .split('\n')
      .map((line, at) => {
        const [action, reason, why] = line.split('|')
        return { labels: all[at], action, reason, why }
      })
  }

  it("gives the fixture's verdict for every row at its boundaries", () => {
    expect(decide(tableCases.map(({ labels }) => labels))).toMatchObject(
      tableCases.map(({ labels, action, reason }) => ({ labels, action, reason })),
    )
  })

  it('says word for word what the function says, also of generated labels', () => {
    const valueOf = (key: string) => {
      const known = fc.constantFrom(...tableCases.map(({ labels }) => labels[key] ?? ''))
      const noise = fc.constantFrom('', '', ' ', '\n', '\v', '\u2003', '\u0085', '\\', '*', '[', '"', '0', 'İ')
      return fc.oneof(
        known,
        known,
        fc.tuple(noise, known, noise).map((parts) => parts.join('')),
        fc.string(),
      )
    }
    const generated = fc.record({ keep: valueOf('keep'), state: valueOf('state'), expires_at: valueOf('expires_at') }, { requiredKeys: [] })
    const all = fc.sample(generated, 1500)
    expect(decide(all)).toEqual(all.map((labels) => ({ labels, ...decideDirect(labels, tableNowSeconds * 1000) })))
  })

  it('is generated from the data: without its row, a box in use would be stopped at its expiry', () => {
    const inUse = { state: 'running', expires_at: String(tableNowSeconds - 1) }
    expect(decide([inUse])).toMatchObject([{ action: 'skip' }])
    expect(decide([inUse], { ...directTable, rows: [] })).toMatchObject([{ action: 'delete' }])
  })
})
