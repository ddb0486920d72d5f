import { closed, Nullable, Version } from 'dmq-wire/rest/fields'
import { type Static, Type } from 'typebox'

/** Levels of features: the ones that a node supports, and the one that is in force in the cluster. */
const Level = Type.Integer({ minimum: 1, maximum: 10_000 })
const supported = {
  feature: Type.String(),
  supported: Type.Object({ min: Level, max: Level }, { description: 'by the node that was asked' }),
}

export const StorageFeaturesSchema = Type.Object({ features: Type.Array(Type.Object(supported)) })

const OldQueue = Type.Object({
  name: Type.String(),
  topic: Nullable(Type.String({ description: 'null: it is not known yet' })),
  staysShareGroup: Nullable(Type.String({ description: 'why; null: it becomes a queue' })),
  readers: Type.Array(Type.String(), {
    description: 'other groups on its topic, which will not see the jobs that are sent to it',
  }),
  missingGrants: Type.Array(Type.String(), {
    description: 'commands that give its users the permissions on its log',
  }),
})
export type OldQueue = Static<typeof OldQueue>

export const FeaturesSchema = Type.Object({
  version: Version,
  features: Type.Array(
    Type.Object({
      ...supported,
      finalized: Type.Integer({ description: 'the level in force' }),
    }),
  ),
  oldQueues: Type.Optional(
    Type.Array(OldQueue, {
      description: 'what this raise does to the queues whose jobs are records of their topics',
    }),
  ),
  migrating: Type.Optional(
    Type.Array(Type.String(), { description: 'those that the controller has yet to make queues' }),
  ),
})

export const UpdateFeaturesBody = Type.Object(
  {
    features: Type.Record(Type.String(), Level, {
      ...closed,
      propertyNames: { maxLength: 100 },
      minProperties: 1,
      maxProperties: 20,
      description: 'the new level of each',
    }),
    validateOnly: Type.Optional(Type.Boolean()),
    migratesQueues: Type.Optional(
      Type.Boolean({
        description: 'must be true if a queue of an older release would stop writing its jobs to its topic',
      }),
    ),
    shareGroups: Type.Optional(
      Type.Array(Type.String({ maxLength: 1_000 }), {
        maxItems: 10_000,
        description: 'queues of an older release that are to stay share groups',
      }),
    ),
  },
  closed,
)
export type UpdateFeaturesBody = Static<typeof UpdateFeaturesBody>
