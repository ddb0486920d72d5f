import { closed, Version } from 'dmq-wire/rest/fields'
import { type Static, Type } from 'typebox'

const Name = Type.Union([Type.String({ maxLength: 1_000 }), Type.Null()])
const entity = {
  user: Type.Optional(Name),
  clientId: Type.Optional(Name),
}
/** Kafka's tools give the largest long for "no limit". As a double that is 2^63. */
const Rate = Type.Number({ exclusiveMinimum: 0, maximum: 2 ** 63 })
const Change = Type.Optional(Type.Union([Rate, Type.Null()]))

export const QuotasSchema = Type.Object({
  version: Version,
  quotas: Type.Array(
    Type.Object({
      ...entity,
      limits: Type.Object({
        consumer_byte_rate: Type.Optional(Rate),
        producer_byte_rate: Type.Optional(Rate),
        request_percentage: Type.Optional(Rate),
      }),
    }),
  ),
})
export type QuotasView = Static<typeof QuotasSchema>

export const ChangeQuotaBody = Type.Object(
  {
    ...entity,
    limits: Type.Object(
      { consumer_byte_rate: Change, producer_byte_rate: Change, request_percentage: Change },
      {
        ...closed,
        minProperties: 1,
        description:
          'byte rates are in bytes per second, request_percentage is of the time of a storage node; null removes a limit',
      },
    ),
  },
  {
    ...closed,
    minProperties: 2,
    description:
      'The quota is for a user, a clientId, or both. null is the default: it counts for each that has no quota of its own.',
  },
)
export type ChangeQuotaBody = Static<typeof ChangeQuotaBody>
