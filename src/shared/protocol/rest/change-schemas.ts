import Type, { type Static } from 'typebox'

/** Limit for the changes of one request. */
export const CHANGES_TOGETHER_MAX = 500

export const ChangesBody = Type.Object(
  {
    changes: Type.Array(
      Type.Object(
        {
          method: Type.Union([Type.Literal('POST'), Type.Literal('PATCH'), Type.Literal('DELETE')]),
          path: Type.String({ maxLength: 1_000, description: 'after /api/v1/metadata, without a query' }),
          body: Type.Optional(Type.Unknown()),
        },
        { additionalProperties: false },
      ),
      { maxItems: CHANGES_TOGETHER_MAX },
    ),
  },
  { additionalProperties: false },
)

export const ChangesAnswer = Type.Object({
  failures: Type.Array(
    Type.Union([Type.Null(), Type.Object({ code: Type.String(), message: Type.String() })]),
    {
      description: 'for each change; null: it is done',
    },
  ),
})
export type ChangesAnswer = Static<typeof ChangesAnswer>
