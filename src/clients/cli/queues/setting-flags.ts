import { type Command, InvalidArgumentError, Option } from 'commander'
import {
  mapSettings,
  type NamesWith,
  purposeOf,
  type Setting,
  type SettingValue,
} from 'dmq-wire/base/queue-settings'
import { amount } from '../arguments.ts'

const NUMBERS = {
  count: { argument: 'n', measure: null },
  duration: { argument: 'duration', measure: 'ms' },
  size: { argument: 'size', measure: 'bytes' },
} as const

function optionsOf(setting: Setting): Option[] {
  const { flag } = setting
  const help = `${purposeOf(setting)} (default: ${setting.usual})`
  switch (setting.kind) {
    case 'boolean':
      return [new Option(flag, help), new Option(flag.replace('--', '--no-'), setting.ifOff)]
    case 'choice':
      return [new Option(`${flag} <mode>`, help).choices(setting.choices)]
    case 'text':
      return [new Option(`${flag} <${setting.argument}>`, help)]
    default: {
      const { argument, measure } = NUMBERS[setting.kind]
      return [
        new Option(`${flag} <${argument}>`, help).argParser(text => {
          if (setting.needsUnit && Number(text) > 0)
            throw new InvalidArgumentError(`give it a unit, such as ${text}d.`)
          return amount(text, measure)
        }),
      ]
    }
  }
}

type Given<Field extends keyof Setting> = { [Name in NamesWith<Field>]?: SettingValue<Name> }

/** Adds the flags of the settings that have this field. Returns a function that reads them, once they are parsed. */
export function addSettingFlags<Field extends keyof Setting>(
  command: Command,
  field: Field,
): () => Given<Field> {
  for (const option of Object.values<Option[]>(mapSettings(field, optionsOf)).flat())
    command.addOption(option)
  return () =>
    mapSettings(field, setting =>
      command.getOptionValue(optionsOf(setting)[0]!.attributeName()),
    ) as Given<Field>
}
