import { type Static, Type } from 'typebox'
import { closed, described, Version } from './fields.ts'

/** Parameters that many requests have in common. */
export const wait = {
  timeoutMs: Type.Optional(
    Type.Integer({ minimum: 1, maximum: 60_000, description: 'how long to wait at most' }),
  ),
}
export const read = {
  minVersion: Type.Optional(
    described(
      Version,
      'waits until the node has at least this version of the metadata, such as X-Metadata-Version of an earlier response',
    ),
  ),
  consistency: Type.Optional(
    Type.Unsafe<'local' | 'linearizable'>({
      type: 'string',
      enum: ['local', 'linearizable'],
      description: 'linearizable: shows every write that was acknowledged before (ReadIndex)',
    }),
  ),
  ...wait,
}

export const WriteQuery = Type.Object(wait, closed)
export type WriteQuery = Static<typeof WriteQuery>
