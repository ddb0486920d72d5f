import type { Setting } from './queue-settings.ts'

/** `expected` says to people what `fits` accepts. */
export type ValueRule = { readonly expected: string; readonly fits: (value: unknown) => boolean }

export function wholeIn(min: number, max: number): ValueRule {
  return {
    expected: `a whole number from ${min} to ${max}`,
    fits: value => Number.isInteger(value) && (value as number) >= min && (value as number) <= max,
  }
}

/** For libraries, to which a program in JavaScript may give anything. Only the cluster parses a text. */
export function ruleOf(setting: Setting): ValueRule {
  switch (setting.kind) {
    case 'boolean':
      return { expected: 'true or false', fits: value => typeof value === 'boolean' }
    case 'choice':
      return {
        expected: `one of ${setting.choices.join(', ')}`,
        fits: value => setting.choices.includes(value as string),
      }
    case 'text':
      return { expected: `a text such as '${setting.example}'`, fits: value => typeof value === 'string' }
    default:
      return wholeIn(...setting.range)
  }
}
