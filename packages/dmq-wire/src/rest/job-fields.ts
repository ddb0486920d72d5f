// What the schemas of queues and jobs are made of.

import Type, { type TProperties } from 'typebox'
import { closed } from './fields.ts'
import { ALL_STATES } from './status-limits.ts'

export const optional = Type.Optional
export const flag = (description: string) => optional(Type.Boolean({ description }))
export const count = (description: string) => Type.Integer({ description })
export const whole = (description: string, maximum = Number.MAX_SAFE_INTEGER) =>
  Type.Integer({ minimum: 0, maximum, description })
export const positive = (description: string, maximum: number) =>
  Type.Integer({ minimum: 1, maximum, description })
export const time = (description: string) => whole(`${description}, in epoch milliseconds`)
export const text = (description: string, maxLength: number) => Type.String({ maxLength, description })
export const nonEmpty = (description: string, maxLength: number) =>
  Type.String({ minLength: 1, maxLength, description })
export const oneOf = <const T extends string>(words: readonly T[], description: string) =>
  Type.Unsafe<T>({ type: 'string', enum: words, description })
export const object = <T extends TProperties>(description: string, fields: T) =>
  Type.Object(fields, { ...closed, description })

export const AnyState = Type.Enum([...ALL_STATES], { description: 'as a status has it, or waiting-children' })
export const QueueName = nonEmpty('the name of its queue', 249)
export const NoteName = nonEmpty('of the note', 1_000)
export const Fields = Type.Record(Type.String(), Type.String(), {
  description:
    'texts of the client, which the cluster only keeps. Those that are given replace the stored ones',
})
export const RunId = nonEmpty('names one job, whichever has its id now', 1_100)
