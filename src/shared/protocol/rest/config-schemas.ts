import { ConfigValue, closed, MapOf, Nullable, Version } from 'dmq-wire/rest/fields'
import { type Static, Type } from 'typebox'

export const ConfigsSchema = Type.Object({
  version: Version,
  config: Type.Record(Type.String(), Type.String(), { description: 'what is set; all else has its default' }),
  own: Type.Optional(
    Type.Array(
      Type.Object({
        kind: Type.Union([Type.Literal('broker'), Type.Literal('group')]),
        name: Type.String(),
        config: Type.Record(Type.String(), Type.String()),
      }),
      { description: 'what is set for single brokers and groups; left out: nothing' },
    ),
  ),
})
export type ConfigsView = Static<typeof ConfigsSchema>

export const ChangeConfigsBody = Type.Object(
  {
    config: MapOf(Nullable(ConfigValue), { keyLengthMax: 200, entriesMax: 100 }),
    broker: Type.Optional(
      Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1, description: 'for this broker alone' }),
    ),
    group: Type.Optional(
      Type.String({ minLength: 1, maxLength: 1_000, description: 'for this consumer group' }),
    ),
    validateOnly: Type.Optional(Type.Boolean()),
  },
  { ...closed, description: 'null returns a config to its default' },
)
export type ChangeConfigsBody = Static<typeof ChangeConfigsBody>
