// What the schemas of queues are made of.

import Type from 'typebox'

export const oneOf = <const T extends string>(words: readonly T[], description: string) =>
  Type.Unsafe<T>({ type: 'string', enum: words, description })
export const count = (description: string) => Type.Integer({ description })

export const Name = Type.String({ minLength: 1, maxLength: 1_000 })
