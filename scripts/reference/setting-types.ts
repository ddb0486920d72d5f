// The libraries ship declarations that stand alone, with a comment for each field. So the settings of a queue are written into their types.

import { mapSettings, purposeOf, type Setting } from 'dmq-wire/base/queue-settings'

const BEGIN =
  '  // From here on, `npm run reference` writes the fields of `packages/dmq-wire/src/base/queue-settings.ts`.\n'
const UNITS: Partial<Record<Setting['kind'], string>> = { duration: ' In milliseconds.', size: ' In bytes.' }

function typeOf(setting: Setting): string {
  if (setting.kind === 'choice') return setting.choices.map(choice => `'${choice}'`).join(' | ')
  return setting.kind === 'boolean' ? 'boolean' : setting.kind === 'text' ? 'string' : 'number'
}

function memberOf(setting: Setting, name: string): string {
  const purpose = purposeOf(setting).replace(/^./, first => first.toUpperCase())
  const comment = `${purpose}.${UNITS[setting.kind] ?? ''} Default: ${setting.usual}.`
  return `  /** ${comment} */\n  readonly ${name}?: ${typeOf(setting)} | undefined\n`
}

/** Returns a module in which the marked type ends with the settings that have this field. */
export function withSettingTypes(source: string, field: keyof Setting): string {
  const [before, rest] = source.split(BEGIN)
  if (rest === undefined) throw new Error(`the module has no line:\n${BEGIN}`)
  const members = Object.values(mapSettings(field, memberOf)).join('')
  return `${before}${BEGIN}${members}${rest.slice(rest.search(/^}/m))}`
}
