/** A button that changes something after a confirmation, and reports every failure. */
import type { ComponentChildren, JSX } from 'preact'
import { useEffect, useId, useRef, useState } from 'preact/hooks'
import { refresh, viewer, viewerOwner, type ApiError } from './api.ts'
import { sentence } from './format.ts'
import { changedQuery, replace, route } from './route.ts'
import { createStore } from './store.ts'
import { Notice } from './ui.tsx'

/** A warning from the last action. It stays on the page until it is dismissed, because the button may be gone by then. */
export const lastWarning = createStore<string | null>(null)

interface ActionProps {
  label: string
  /** Admins have both roles. */
  role: 'operator' | 'approver' | 'operator, approver'
  /** This user may do it without the role, unless they are a reader. */
  owner?: string | undefined
  /** Replaces the field for the reason. Its value has the name `value`. */
  field?: ComponentChildren
  /** What happens to machines. */
  effect: ComponentChildren
  /** Shown below the effect. */
  children?: ComponentChildren
  deletes?: boolean
  /** The dialog cannot be confirmed yet. */
  isBlocked?: boolean
  /** The dialog opens when the address has this query key. The user still has to confirm. */
  opensWith?: string
  /**
   * @param isOpen whether the dialog is still open; the action goes on if it is closed
   * @returns a warning, if the answer has one
   */
  send: (value: string, form: FormData, isOpen: () => boolean) => Promise<string | undefined | void>
}

export const Action = ({ label, role, owner, field, effect, deletes, isBlocked, opensWith, send, children }: ActionProps): JSX.Element => {
  const dialog = useRef<HTMLDialogElement>(null)
  const [state, setState] = useState<{ open?: boolean; busy?: boolean; error?: string }>({})
  const id = useId()
  const who = viewer.use()
  const allowed = who !== null && ([...role.split(', '), 'admin'].includes(who.role) || (viewerOwner() === owner && who.role !== 'reader'))
  const isLinked = opensWith !== undefined && opensWith in route.use().query
  useEffect(() => {
    if (!isLinked) return
    replace(changedQuery({ [opensWith]: null }))
    if (allowed) setState({ open: true })
    else lastWarning.set(`"${label}" needs the role ${role} or admin.`)
  }, [isLinked])
  useEffect(() => void (state.open && dialog.current?.showModal()), [state.open])
  const submit = (event: JSX.TargetedSubmitEvent<HTMLFormElement>): void => {
    event.preventDefault()
    // A dialog inside another must not confirm that one too.
    event.stopPropagation()
    setState({ open: true, busy: true })
    const form = new FormData(event.currentTarget)
    const own = dialog.current
    const isOpen = (): boolean => own?.isConnected === true && own.open
    send(form.get('value') as string, form, isOpen).then(
      (warning) => {
        lastWarning.set(warning ?? null)
        own?.close()
        refresh()
      },
      (failure: unknown) => {
        const { code, message } = failure as ApiError
        const error = code === 'unreachable' ? `${message} The action may or may not have been applied.` : message
        // The user may have closed the dialog, or a refresh removed it.
        if (isOpen()) setState({ open: true, error })
        else lastWarning.set(`"${label}" failed: ${error}`)
      },
    )
  }
  // The button may be replaced by another, which would drop the focus.
  const close = (): void => {
    if (state.busy) document.querySelector('h1')?.focus()
    setState({})
  }
  const why = allowed ? undefined : `Needs the role ${role} or admin${owner ? ', unless you own the lease' : ''}`
  return (
    <>
      <button type="button" class={deletes ? 'danger' : ''} disabled={!allowed} title={why} onClick={() => setState({ open: true })}>
        {label}
      </button>
      {state.open && (
        <dialog ref={dialog} aria-labelledby={id} onClose={close}>
          <form onSubmit={submit}>
            <h2 id={id}>{label}</h2>
            <Notice tone={deletes ? 'warn' : 'busy'}>{effect}</Notice>
            {children}
            {field ?? (
              <label>
                Reason, for the audit log
                <input name="value" required pattern=".*\S.*" maxLength={500} autocomplete="off" />
              </label>
            )}
            {state.error && <Notice tone="bad">{sentence(state.error)}</Notice>}
            <div class="actions">
              <button type="button" onClick={() => dialog.current?.close()}>
                {state.busy ? 'Close' : 'Cancel'}
              </button>
              <button type="submit" class={deletes ? 'danger solid' : 'solid'} disabled={state.busy === true || isBlocked === true}>
                {label}
              </button>
            </div>
          </form>
        </dialog>
      )}
    </>
  )
}
