/** The building blocks of every page. */
import type { ComponentChildren, JSX } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { byCost } from '../../src/model/cost.ts'
import type { Money, ShownStatus } from '../../src/model/wire/index.ts'
import { outdatedSince, serverNow, type Loaded } from './api.ts'
import { readable, relative, sentence, words } from './format.ts'
import { asLastVisited } from './route.ts'
import { createStore } from './store.ts'

type Children = { children?: ComponentChildren }

const clock = createStore(serverNow())
/** When the page was last refreshed, once it is out of date. The clock then stands still, which stops every countdown. */
export const outdated = createStore<number | null>(null)
setInterval(() => {
  outdated.set(outdatedSince(Date.now()))
  if (outdated.get() === null) clock.set(serverNow())
}, 1000)

/** The time for countdowns. An answer may have corrected the browser's clock since the last tick. */
export const useNow = (): number => {
  const tick = clock.use()
  return outdated.get() === null ? serverNow() : tick
}

export const Time = ({ at }: { at: string | null | undefined }): JSX.Element => {
  const now = useNow()
  if (!at) return <span class="muted">–</span>
  return (
    <time dateTime={at} title={new Date(at).toLocaleString()}>
      {relative(at, now)}
    </time>
  )
}

const tones: Record<string, RegExp> = {
  good: /^(ready|leased|running|clean|complete|healthy|synced|deleted|gone|resolved|verified|unchanged|create|worked)$/,
  busy: /^(provisioning|being deleted|progressing|pending|removing|verifying|draining|open|install|upgrade|update|report|settling|quarantine)$/,
  warn: /^(blocked|warning|waiting|outdated|replacing|set-aside|held|retained|orphaned|untracked|paused|orphan|partial|unsettled|out-of-sync|detected|frozen|protected|plan-waiting|needs review|delete)$/,
  bad: /^(error|failed|denied|degraded|missing|stuck|stopped|gave-up|refused|broken|contradiction|removal-.*|unexplained-absence)$/,
}

export const Badge = ({ text }: { text: string }): JSX.Element => (
  <span class={`badge ${Object.keys(tones).find((tone) => tones[tone]?.test(text)) ?? ''}`}>{words(text)}</span>
)

/** A status as the coordinator has worded it. */
export const Status = ({ of }: { of: ShownStatus | undefined }): JSX.Element | null =>
  of ? <span class={`badge ${of.tone}`}>{of.text}</span> : null

export const StatusCell = ({ status }: { status?: ShownStatus | undefined }): JSX.Element => (
  <>
    <Status of={status} />
    {status?.why && <small class="muted">{readable(status.why)}</small>}
  </>
)

/** @param more how many others are left out */
export const Links = ({ to, more = 0 }: { to: readonly { name: string; href: string }[]; more?: number }): JSX.Element => (
  <>
    {to.map(({ name, href }, index) => (
      <>
        {index > 0 && ', '}
        <a href={href}>{name}</a>
      </>
    ))}
    {more > 0 && ` and ${more.toLocaleString('en')} more`}
  </>
)

export type Back = [address: string, name: string]

interface PageProps extends Children {
  title: string
  back?: Back
  lead?: ComponentChildren
  badge?: string | ShownStatus | undefined
  actions?: ComponentChildren
}

export const Page = ({ title, back, lead, badge, actions, children }: PageProps): JSX.Element => {
  const heading = useRef<HTMLHeadingElement>(null)
  useLayoutEffect(() => {
    document.title = `${title} · Leasehold`
    if (!document.querySelector('dialog[open]')) heading.current?.focus({ preventScroll: true })
  }, [title])
  return (
    <>
      <header class="page-head">
        <div>
          {back && (
            <a class="back" href={asLastVisited(back[0])}>
              ← {back[1]}
            </a>
          )}
          <h1 ref={heading} tabIndex={-1}>
            {title} {typeof badge === 'string' ? <Badge text={badge} /> : <Status of={badge} />}
          </h1>
          {lead && <p class="muted">{lead}</p>}
        </div>
        {actions && <div class="actions">{actions}</div>}
      </header>
      {children}
    </>
  )
}

export const Card = ({ title, aside, children }: Children & { title: string; aside?: ComponentChildren }): JSX.Element => (
  <section class="card">
    <header>
      <h2>{title}</h2>
      {aside && <div class="actions">{aside}</div>}
    </header>
    {children}
  </section>
)

export const Notice = ({ tone, children }: Children & { tone: 'warn' | 'bad' | 'busy' }): JSX.Element => (
  <div class={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
    {children}
  </div>
)

/** Shows data, or why there is none. A lost connection has its own banner, so it adds no notice to data that is already shown. */
export const Load = <T,>({ from, children }: { from: Loaded<T>; children: (data: T) => ComponentChildren }): JSX.Element => {
  const { data, error } = from
  return (
    <>
      {error && (data === undefined || error.code !== 'unreachable') && <Notice tone="bad">{sentence(error.message)}</Notice>}
      {data === undefined ? !error && <p class="empty loading">Loading…</p> : children(data)}
    </>
  )
}

/** Loads the subject of a whole page. If that fails, the page still has a title and a way back. */
export const LoadPage = <T,>({
  from,
  back,
  children,
}: {
  from: Loaded<T>
  back: Back
  children: (data: T) => ComponentChildren
}): JSX.Element => {
  const page = <Load from={from}>{children}</Load>
  if (from.data !== undefined || !from.error) return page
  return (
    <Page title={from.error.code === 'not_found' ? 'Not found' : 'Not loaded'} back={back}>
      {page}
    </Page>
  )
}

export const Command = ({ line, purpose }: { line: string; purpose?: string }): JSX.Element => {
  const [said, say] = useState('Copy')
  const code = useRef<HTMLElement>(null)
  // The clipboard is unavailable over plain HTTP, so the fallback selects the text.
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(line)
      say('Copied')
    } catch {
      getSelection()?.selectAllChildren(code.current as Node)
      say('Selected')
    }
    setTimeout(() => say('Copy'), 1500)
  }
  return (
    <div class="command">
      <div>
        <code ref={code}>{line}</code>
        {purpose && <p class="muted">{sentence(purpose)}</p>}
      </div>
      <button type="button" class="quiet" aria-label={`${said} ${line}`} onClick={() => void copy()}>
        {said}
      </button>
    </div>
  )
}

export const Empty = ({ command, children }: Children & { command?: string }): JSX.Element => (
  <div class="empty">
    <p>{children}</p>
    {command && <Command line={command} />}
  </div>
)

export type Columns<Row> = Record<string, (row: Row) => ComponentChildren>

export interface Order {
  column: string
  descending: boolean
}

interface TableProps<Row> {
  rows: readonly Row[]
  columns: Columns<Row>
  empty?: JSX.Element
  /** The columns that sort the shown rows, each with its value. */
  sorts?: Record<string, (row: Row) => string | number | null | undefined>
  /** Makes the column Cost sort the shown rows. */
  costOf?: (row: Row) => readonly Money[]
  /** For a list that the coordinator sorts. */
  sorted?: { columns: string[]; order: Order; change: (order: Order) => void }
}

const compare = (a: string | number, b: string | number): number => (typeof a === 'number' ? a - Number(b) : a.localeCompare(String(b)))

/** Where the columns do not fit, each row becomes a block, and each cell shows its `data-label`. Rows without a value sort last. */
export const Table = <Row,>({ rows, columns, empty, sorts: plain = {}, costOf, sorted }: TableProps<Row>): JSX.Element => {
  const [own, setOwn] = useState<Order | null>(null)
  if (rows.length === 0 && empty) return empty
  const ranks = costOf ? byCost(rows, costOf) : []
  const sorts = costOf ? { ...plain, Cost: (row: Row) => (costOf(row).length === 0 ? null : -ranks.indexOf(row)) } : plain
  const { columns: sortable, order, change } = sorted ?? { columns: Object.keys(sorts), order: own, change: setOwn }
  const valueOf = own && sorts[own.column]
  const shown = valueOf
    ? rows.toSorted((one, other) => {
        const [a, b] = [valueOf(one), valueOf(other)]
        return a == null || b == null ? Number(a == null) - Number(b == null) : compare(a, b) * (own.descending ? -1 : 1)
      })
    : rows
  const heading = (column: string): JSX.Element => {
    if (!sortable.includes(column)) return <th scope="col">{column}</th>
    const direction = order?.column === column ? (order.descending ? 'descending' : 'ascending') : 'none'
    const descending = direction === 'none' ? ['Cost', 'Hours', 'Machines'].includes(column) : direction === 'ascending'
    return (
      <th scope="col" aria-sort={direction}>
        <button type="button" onClick={() => change({ column, descending })}>
          {column}
          <span aria-hidden="true">{{ none: '↕', ascending: '↑', descending: '↓' }[direction]}</span>
        </button>
      </th>
    )
  }
  return (
    <div class="rows" style={{ '--columns': Object.keys(columns).length }}>
      <table>
        <thead>
          <tr>{Object.keys(columns).map(heading)}</tr>
        </thead>
        <tbody>
          {shown.map((row, index) => (
            <tr key={(row as { id?: string | null }).id ?? index}>
              {Object.entries(columns).map(([name, cell]) => (
                <td data-label={name}>
                  <div>{cell(row) ?? <span class="muted">–</span>}</div>
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

/** Leaves out the fields without a value. */
export const Fields = ({ of }: { of: Record<string, ComponentChildren> }): JSX.Element => (
  <dl>
    {Object.entries(of).map(
      ([name, value]) =>
        value != null &&
        value !== false && (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ),
    )}
  </dl>
)

export const Tags = ({ of }: { of: object }): JSX.Element => (
  <span class="tags">
    {Object.entries(of).map(([key, value]) => (
      <code>
        {key}={String(value)}
      </code>
    ))}
    {Object.keys(of).length === 0 && <span class="muted">none</span>}
  </span>
)

export const Json = ({ title, value }: { title: string; value: unknown }): JSX.Element => (
  <details>
    <summary>{title}</summary>
    <pre>{JSON.stringify(value, null, 2)}</pre>
  </details>
)

export const NotFound = ({ what }: { what: string }): JSX.Element => (
  <Page title="Not found">
    <Empty>
      This {what} does not exist, or your token cannot read it. Go to the <a href="#/">overview</a>.
    </Empty>
  </Page>
)
