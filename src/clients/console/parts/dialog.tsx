import { printable } from 'dmq-wire/base/printable'
import type { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { ComponentChildren, VNode } from 'preact'
import { useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { apiErrorOf } from '../api/client.ts'
import { Command, type Parent, Problem } from './basics.tsx'

export type Closable = { readonly close: () => void }

export function Dialog({
  title,
  close,
  isWide,
  children,
}: Parent & Closable & { readonly title: string; readonly isWide?: boolean }): VNode {
  const element = useRef<HTMLDialogElement>(null)
  const id = useId()
  useLayoutEffect(() => {
    const dialog = element.current!
    const before = document.activeElement as HTMLElement | null
    dialog.showModal()
    dialog.querySelector<HTMLElement>('input, textarea')?.focus()
    return () => {
      dialog.close()
      before?.focus()
    }
  }, [])
  const cancel = (event: Event): void => {
    event.preventDefault()
    close()
  }
  return (
    <dialog ref={element} class={isWide ? 'large' : undefined} aria-labelledby={id} onCancel={cancel}>
      <div class="title">
        <h2 id={id}>{printable(title)}</h2>
        <button type="button" class="quiet" onClick={close}>
          Close
        </button>
      </div>
      {children}
    </dialog>
  )
}

/** A button that opens a dialog. */
export function Opener({
  label,
  name,
  children,
}: {
  readonly label: string
  readonly name?: string
  readonly children: (close: () => void) => ComponentChildren
}): VNode {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <button
        type="button"
        aria-label={name === undefined ? undefined : `${label} ${printable(name)}`}
        onClick={() => setOpen(true)}
      >
        {label}
      </button>
      {isOpen && children(() => setOpen(false))}
    </>
  )
}

export type Work = {
  readonly isBusy: boolean
  readonly error: RequestFailed | null
  start(run: () => Promise<unknown>): void
}

/** One thing that the user has asked for, and its error. */
export function useWork(): Work {
  const [state, setState] = useState<Omit<Work, 'start'>>({ isBusy: false, error: null })
  const start: Work['start'] = run => {
    setState({ isBusy: true, error: null })
    run().then(
      () => setState({ isBusy: false, error: null }),
      error => setState({ isBusy: false, error: apiErrorOf(error) }),
    )
  }
  return { ...state, start }
}

type ActionProps = Parent & {
  /** The text of the button. */
  readonly verb: string
  /** The same as a command of `dmq`. */
  readonly command?: string
  readonly run: () => Promise<unknown>
  readonly isReady?: boolean
  /** Something is lost for good. This name must be typed first. */
  readonly confirm?: string
}

export function ActionForm({ verb, command, run, isReady = true, confirm, children }: ActionProps): VNode {
  const work = useWork()
  const [typed, setTyped] = useState('')
  const mayRun = isReady && !work.isBusy && (confirm === undefined || typed === printable(confirm))
  const submit = (event: Event): void => {
    event.preventDefault()
    if (mayRun) work.start(run)
  }
  return (
    <form onSubmit={submit}>
      {children}
      {confirm !== undefined && (
        <label>
          <span>
            Type <code>{printable(confirm)}</code> to confirm
          </span>
          <input value={typed} autocomplete="off" onInput={event => setTyped(event.currentTarget.value)} />
        </label>
      )}
      {command !== undefined && <Command line={command} />}
      <Problem error={work.error} />
      <div class="tools end">
        <button type="submit" class={confirm === undefined ? 'first' : 'danger'} disabled={!mayRun}>
          {verb}
        </button>
      </div>
    </form>
  )
}
