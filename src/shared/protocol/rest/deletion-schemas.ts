import { closed, described, Id } from 'dmq-wire/rest/fields'
import Type from 'typebox'

const Offset = Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER })
const Range = Type.Object(
  {
    partition: described(Id, 'its number'),
    from: described(Offset, 'the first offset that is deleted'),
    to: described(Offset, 'the first offset that stays'),
  },
  closed,
)

export const DeletedRangesBody = Type.Object(
  {
    topicId: Type.String({ description: 'so that a newer topic of the name is left alone' }),
    ranges: Type.Array(Range, {
      minItems: 1,
      maxItems: 10_000,
      description: 'the records that are deleted',
    }),
  },
  closed,
)
