import type { VNode } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { now } from '../api/feed.ts'
import { zone } from '../state/settings.ts'
import { useStore } from '../state/store.ts'
import { fromPicker, toPicker } from '../text/times.ts'

export type Bound = { readonly value: string; readonly set: (value: string) => void }
type Labelled = Bound & { readonly label: string; readonly hint?: string }

/** Returns the texts of a form, and a function that binds a field to one of them. */
export function useFields<Name extends string>(
  first: Readonly<Record<Name, string>>,
): [Readonly<Record<Name, string>>, (name: Name) => Bound] {
  const [values, setValues] = useState(first)
  return [
    values,
    name => ({ value: values[name], set: value => setValues(old => ({ ...old, [name]: value })) }),
  ]
}

/** The browser refuses anything else at its field, before a request is sent. */
const WHOLE_NUMBER = { pattern: '\\s*\\d+\\s*', title: 'a whole number, in digits' }

export function Field({
  label,
  hint,
  value,
  set,
  kind,
  rows = 4,
}: Labelled & { readonly kind?: 'number' | 'password' | 'lines'; readonly rows?: number }): VNode {
  const common = {
    value,
    placeholder: hint,
    spellcheck: false,
    onInput: (event: Event) => set((event.currentTarget as HTMLInputElement).value),
  }
  return (
    // biome-ignore lint/a11y/noLabelWithoutControl: it has one of three
    <label>
      <span>{label}</span>
      {kind === 'lines' && <textarea rows={rows} {...common} />}
      {kind === 'password' && <input type="password" autocomplete="current-password" {...common} />}
      {(kind === undefined || kind === 'number') && (
        <input inputMode={kind && 'numeric'} autocapitalize="off" {...(kind && WHOLE_NUMBER)} {...common} />
      )}
    </label>
  )
}

/** `choices`: texts by value. */
export function Choice({
  label,
  value,
  set,
  choices,
}: Labelled & { readonly choices: Readonly<Record<string, string>> | readonly string[] }): VNode {
  const all = Array.isArray(choices) ? choices.map(one => [one, one]) : Object.entries(choices)
  return (
    <label>
      <span>{label}</span>
      <select value={value} onChange={event => set(event.currentTarget.value)}>
        {all.map(([one, text]) => (
          <option key={one} value={one}>
            {text}
          </option>
        ))}
      </select>
    </label>
  )
}

/** Its value is a time in UTC, and is empty while that is not complete. It shows the time in the chosen zone. */
export function TimeField({ value, set, label = 'Time' }: Bound & { readonly label?: string }): VNode {
  const chosen = useStore(zone)
  // The browser owns what is typed: to write a value back would end the part of the date that is half typed.
  const first = useMemo(() => toPicker(value, chosen), [chosen])
  return (
    <label>
      <span>
        {label} ({chosen})
      </span>
      <input
        key={chosen}
        type="datetime-local"
        step={1}
        required
        min="1970-01-02T00:00:00"
        max="9999-12-30T00:00:00"
        defaultValue={first}
        onInput={({ currentTarget }) =>
          set(currentTarget.validity.valid ? fromPicker(currentTarget.value, chosen) : '')
        }
      />
    </label>
  )
}

/** Returns a time for a {@link TimeField} to begin with. */
export function timeAgo(ms: number): string {
  return `${new Date(now.value - ms).toISOString().slice(0, 19)}Z`
}

/** Returns the fields that were changed, trimmed. Only these are saved, so that nothing is undone that somebody else has changed meanwhile. */
export function changesOf<Name extends string>(
  before: Readonly<Record<Name, string>>,
  values: Readonly<Record<Name, string>>,
): Partial<Record<Name, string>> {
  const changed = Object.entries<string>(values).filter(
    ([name, text]) => text.trim() !== before[name as Name],
  )
  return Object.fromEntries(changed.map(([name, text]) => [name, text.trim()])) as Partial<
    Record<Name, string>
  >
}

/** Reads lines such as `name=value`. A line without `=` has an empty value. */
export function parsePairs(text: string): [name: string, value: string][] {
  return text
    .split('\n')
    .filter(line => line.trim() !== '')
    .map(line => [line.split('=')[0]!.trim(), line.includes('=') ? line.slice(line.indexOf('=') + 1) : ''])
}

/** Returns a whole number as such, and anything else as it was typed, so that the API says what is wrong with it. */
export function numberIn(text: string): number | string {
  return /^\s*-?\d{1,15}\s*$/.test(text) ? Number(text) : text
}
