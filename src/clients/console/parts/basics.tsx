import { printable } from 'dmq-wire/base/printable'
import type { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { State } from '../../../shared/protocol/rest/overview-schemas.ts'
import { ROOT } from '../api/client.ts'
import { isSilent, now } from '../api/feed.ts'
import { zone } from '../state/settings.ts'
import { useStore } from '../state/store.ts'
import { count, span } from '../text/numbers.ts'
import { clockText, dateText } from '../text/times.ts'

export type Parent = { readonly children?: ComponentChildren }
export type Look = State | 'UNKNOWN'

const WORDS: Readonly<Record<Look, string>> = {
  SERVED: 'served',
  MOVING: 'moving',
  AT_RISK: 'at risk',
  BROKEN: 'broken',
  UNKNOWN: 'unknown',
}

/** A state as a shape, a word and a fill, so that it can be read in grey. */
export function Mark({ look, children }: Parent & { readonly look: Look }): VNode {
  return <span class={`mark ${look}`}>{children ?? WORDS[look]}</span>
}

/** A time of day in the chosen zone; `ago`: its age. */
export function Time({
  at,
  ago,
  ms,
}: {
  readonly at: number | null
  readonly ago?: boolean
  readonly ms?: boolean
}): VNode {
  const chosen = useStore(zone)
  if (at === null) return <span class="faint">never</span>
  return (
    <time title={`${dateText(at, chosen)} ${chosen}`}>
      {ago ? <Age of={at} /> : clockText(at, chosen, now.value, ms)}
    </time>
  )
}

function Age({ of }: { readonly of: number }): VNode {
  const ms = useStore(now) - of
  return <>{Math.abs(ms) < 1_500 ? 'just now' : ms < 0 ? `in ${span(-ms)}` : `${span(ms)} ago`}</>
}

/** The head of a page: its name, and what can be done there. */
export function Title({
  name,
  above,
  children,
}: Parent & { readonly name: string; readonly above?: VNode }): VNode {
  useTitle(name)
  return (
    <div class="title">
      <h1>
        {above && <span class="above">{above} / </span>}
        {printable(name) || '""'}
      </h1>
      <div class="tools">{children}</div>
    </div>
  )
}

export function useTitle(name: string): void {
  const shown = useStore(isSilent) ? 'No answer' : name
  useEffect(() => {
    document.title = `${printable(shown)} · DMQ`
  }, [shown])
}

export function Facts({ of }: { readonly of: Readonly<Record<string, ComponentChildren>> }): VNode {
  return (
    <dl class="facts">
      {Object.entries(of).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  )
}

export function Problem({ error }: { readonly error: RequestFailed | null }): VNode | null {
  if (error === null) return null
  return (
    <p class="problem" role="alert">
      <code>{error.code}</code> {printable(error.message)}
    </p>
  )
}

/** Makes a sentence of a text that commands print too. */
export function sentence(text: string): string {
  return `${text[0]!.toUpperCase()}${printable(text.slice(1))}.`
}

/** Stands under each list that shows only the first of its items. */
export function Cut({
  shown,
  of,
  children,
}: Parent & { readonly shown: number; readonly of: number }): VNode | null {
  if (of <= shown) return null
  return (
    <p class="faint">
      These are the first {count(shown)} of {count(of)}. {children}
    </p>
  )
}

/** Stands beside what is too dear to be kept current. */
export function AsOf({ at, again }: { readonly at: number; readonly again: () => void }): VNode {
  return (
    <p class="tools faint">
      <span>
        As it was <Time at={at} ago />.
      </span>
      <button type="button" onClick={again}>
        Read again
      </button>
    </p>
  )
}

export function Empty({ children }: Parent): VNode {
  return <div class="empty">{children}</div>
}

/** Returns whether the text is copied, and the function that does it. */
function useCopy(text: string): [boolean, () => Promise<void>] {
  const [copied, setCopied] = useState<string | null>(null)
  const copy = async (): Promise<void> => {
    if (navigator.clipboard === undefined) copyWithoutHttps(text)
    else await navigator.clipboard.writeText(text)
    setCopied(text)
  }
  return [copied === text, copy]
}

export function Copy({ text, label = 'Copy' }: { readonly text: string; readonly label?: string }): VNode {
  const [isCopied, copy] = useCopy(text)
  return (
    <button type="button" onClick={copy}>
      {isCopied ? 'Copied' : label}
    </button>
  )
}

function copyWithoutHttps(text: string): void {
  const put = (event: ClipboardEvent): void => {
    event.clipboardData?.setData('text/plain', text)
    event.preventDefault()
  }
  document.addEventListener('copy', put, { once: true })
  document.execCommand('copy')
}

/** A copied line names this cluster, so that it cannot hit another. */
function forThisCluster(line: string): string {
  const isUsual = ROOT.pathname !== '/' || /^https?:\/\/localhost:909[123]$/.test(ROOT.origin)
  return isUsual ? line : `(export DMQ_BOOTSTRAP=${ROOT.origin}; ${line})`
}

export function InlineCommand({ line }: { readonly line: string }): VNode {
  const [isCopied, copy] = useCopy(forThisCluster(line))
  return (
    <span class="inline-command">
      <code>{printable(line)}</code>
      <button
        type="button"
        class={isCopied ? 'copied' : undefined}
        aria-label={isCopied ? 'Copied' : 'Copy this command'}
        onClick={copy}
      />
    </span>
  )
}

/** The same in a terminal. */
export function Command({ line }: { readonly line: string }): VNode {
  return (
    <div class="command">
      <code>{printable(line)}</code>
      <Copy text={forThisCluster(line)} label="Copy command" />
    </div>
  )
}

export function Tabs({
  label,
  tabs,
}: {
  readonly label: string
  readonly tabs: readonly (readonly [text: string, href: string, isHere: boolean])[]
}): VNode {
  return (
    <nav class="tabs" aria-label={label}>
      {tabs.map(([text, href, isHere]) => (
        <a key={text} href={href} aria-current={isHere ? 'page' : undefined}>
          {text}
        </a>
      ))}
    </nav>
  )
}

export function NoPermission({ to }: { readonly to: string }): VNode {
  return (
    <Empty>
      <p>You lack the permission to {to}. An administrator can grant it.</p>
    </Empty>
  )
}
