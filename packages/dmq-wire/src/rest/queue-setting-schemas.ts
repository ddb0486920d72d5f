// The settings of a queue as fields of a request.

import Type, { type Static, type TOptional, type TSchema, type TUnsafe } from 'typebox'
import {
  mapSettings,
  type NamesWith,
  purposeOf,
  type Setting,
  type SettingValue,
} from '../base/queue-settings.ts'
import { flag, object, oneOf, text } from './job-fields.ts'

function schemaOf(setting: Setting): TSchema {
  const description = `${purposeOf(setting)}. Default: ${setting.usual}`
  switch (setting.kind) {
    case 'boolean':
      return Type.Boolean({ description })
    case 'choice':
      return oneOf(setting.choices, description)
    case 'text':
      return text(description, setting.lengthMax)
    default:
      return Type.Integer({ minimum: setting.range[0], maximum: setting.range[1], description })
  }
}

export function settingFields<Field extends keyof Setting>(field: Field) {
  const fields = mapSettings(field, (setting): unknown => Type.Optional(schemaOf(setting)))
  return fields as { [Name in NamesWith<Field>]: TOptional<TUnsafe<SettingValue<Name>>> }
}

export const LimitsBody = object('limits that are left out stay', {
  ...settingFields('isLimit'),
  isPinned: flag('true: to create the queue again changes none of its limits. Left out: as it is'),
})
export type LimitsBody = Static<typeof LimitsBody>
