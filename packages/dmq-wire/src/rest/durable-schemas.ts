// The steps of a job, its waits, the signals that end those, and the events that it publishes.

import Type, { type Static } from 'typebox'
import { DELAY_MS_MAX } from '../base/due-time.ts'
import { DURABLE_LIMITS as LIMITS } from '../base/durable-limits.ts'
import { Nullable } from './fields.ts'
import { flag, nonEmpty, object, oneOf, optional, RunId, text, time, whole } from './job-fields.ts'
import { recordContent } from './record-schemas.ts'
import { JobHeaders, JobId } from './status-schemas.ts'

export const StepName = nonEmpty('no other step, sleep or wait of the job has it', LIMITS.nameLength)
export const SignalName = nonEmpty('the name of the signal', LIMITS.nameLength)

export const JobStep = Type.Object({
  name: Type.String({ description: 'as its handler has named it' }),
  kind: oneOf(
    ['step', 'failure', 'sleep', 'signal'],
    'failure: the step has thrown, and its handler has gone on to a wait. sleep and signal: it is a wait that has ended',
  ),
  result: Nullable(
    Type.String({
      description: 'of the step, or the value of the signal. Null: none, or the wait has timed out',
    }),
  ),
  at: time('when it was stored'),
})
export type JobStep = Static<typeof JobStep>

export const JobSteps = optional(
  Type.Array(JobStep, {
    description: 'the stored steps of the job, the oldest first. Left out: it has none',
  }),
)

export const NewStep = object('stores the result of a step. Each later attempt gets it with its job', {
  id: JobId,
  lock: whole("from the job's status, as its worker has got it"),
  name: StepName,
  hasFailed: flag('true: the result is an error that the handler has caught'),
  result: optional(Type.String({ description: `usually JSON, of up to ${LIMITS.steps.bytesEach} bytes` })),
})

export const NewSignal = object(
  'ends the wait of a job for this signal, or is kept until one waits. Give one of id, runId and key',
  {
    id: optional(JobId),
    runId: optional(RunId),
    key: optional(
      Type.Unsafe<Static<typeof recordContent.key>>({
        ...recordContent.key,
        description: 'the first job with this key that waits for it gets it',
      }),
    ),
    name: SignalName,
    value: Type.String({ description: `usually JSON, of up to ${LIMITS.signals.bytesEach} bytes` }),
    keepMs: optional(
      whole('how long it is kept for a job that does not exist yet. Left out: 7 days', DELAY_MS_MAX),
    ),
  },
)

export const waitFields = {
  name: StepName,
  signal: optional(SignalName),
  delayMs: whole('how long the job sleeps, or waits for the signal at most', DELAY_MS_MAX),
}

const SchemaChoice = (part: string) =>
  optional(
    Type.Union([Type.Literal('latest'), Type.Integer({ minimum: 0 })], {
      description: `the ${part} is JSON, and is encoded with the schema that has this id, or with the latest of the subject TOPIC-${part}`,
    }),
  )

const content = {
  topic: nonEmpty('which the worker must be allowed to write', 249),
  ...recordContent,
  headers: JobHeaders,
}

export const PublishedEvent = object('a record that is written if and only if its job completes', {
  topic: content.topic,
  key: optional(content.key),
  value: content.value,
  headers: optional(content.headers),
  schema: SchemaChoice('value'),
  keySchema: SchemaChoice('key'),
  message: optional(text('of a Protobuf schema for the value. Left out: its first', 1_000)),
})
export type PublishedEvent = Static<typeof PublishedEvent>

/** As it is to be written. */
export const CheckedEvent = Type.Object({
  ...content,
  /** Chooses the partition of an event without a key, whose encoded value no longer shows its fields. */
  placedBy: Type.Optional(content.key),
})
export type CheckedEvent = Static<typeof CheckedEvent>
