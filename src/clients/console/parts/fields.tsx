import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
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

export function Field({
  label,
  hint,
  value,
  set,
  kind,
}: Labelled & { readonly kind?: 'number' | 'password' | 'lines' }): VNode {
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
      {kind === 'lines' && <textarea rows={4} {...common} />}
      {kind === 'password' && <input type="password" autocomplete="current-password" {...common} />}
      {(kind === undefined || kind === 'number') && (
        <input inputMode={kind && 'numeric'} autocapitalize="off" {...common} />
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

/** Its value is a time in UTC. It shows that in the chosen zone. */
export function TimeField({ value, set }: Bound): VNode {
  const chosen = useStore(zone)
  const change = (given: string): void => {
    const time = fromPicker(given, chosen)
    if (time !== '') set(time)
  }
  return (
    <label>
      <span>Time ({chosen})</span>
      <input
        type="datetime-local"
        step={1}
        value={toPicker(value, chosen)}
        onInput={event => change(event.currentTarget.value)}
      />
    </label>
  )
}

/** Reads lines such as `name=value`. A line without `=` has an empty value. */
export function pairsIn(text: string): [name: string, value: string][] {
  return text
    .split('\n')
    .filter(line => line.trim() !== '')
    .map(line => [line.split('=')[0]!.trim(), line.includes('=') ? line.slice(line.indexOf('=') + 1) : ''])
}

/** Returns a whole number as such, and anything else as it was typed, so that the API says what is wrong with it. */
export function numberIn(text: string): number | string {
  return /^\s*-?\d{1,15}\s*$/.test(text) ? Number(text) : text
}
