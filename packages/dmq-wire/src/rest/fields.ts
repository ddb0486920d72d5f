import { Type } from 'typebox'

/** The fields that bodies of the REST contract are made of. */
export const closed = { additionalProperties: false }
export const open = { additionalProperties: true }

export const Id = Type.Integer({ minimum: 0, maximum: 2 ** 31 - 1 })
export const Version = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })
export const Time = Type.Integer({
  minimum: 0,
  maximum: Number.MAX_SAFE_INTEGER,
  description: 'epoch milliseconds',
})
export const Text = (maxLength: number) => Type.String({ minLength: 1, maxLength })
/** Terms end before the largest integer, so that later elections can still count up. */
export const Term = Type.Integer({ minimum: 0, maximum: 2 ** 52 })
export const Nullable = <T extends Type.TSchema>(schema: T) => Type.Union([schema, Type.Null()])

/** A map from names of one line. It is closed: else a name that does not match the pattern could bring in any value. */
export const MapOf = <T extends Type.TSchema>(
  value: T,
  count: { keyLengthMax: number; entriesMax: number },
) =>
  Type.Record(Type.String({ pattern: '^.*$' }), value, {
    ...closed,
    propertyNames: { maxLength: count.keyLengthMax },
    maxProperties: count.entriesMax,
  })

/** Value of a config of a topic, or of all brokers. */
export const ConfigValue = Type.Union([Type.String({ maxLength: 32_767 }), Type.Number(), Type.Boolean()])

/** Returns a shared schema with the description of one field. A spread would lose the hidden properties by which TypeBox knows it. */
export function described<T extends Type.TSchema>(schema: T, description: string): T {
  return Object.create(Object.getPrototypeOf(schema), {
    ...Object.getOwnPropertyDescriptors(schema),
    description: { value: description, enumerable: true, writable: true, configurable: true },
  })
}
