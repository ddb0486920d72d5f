import { Id, Nullable, Version } from 'dmq-wire/rest/fields'
import Type, { type Static } from 'typebox'

/** Whether the cluster can do without each of its servers. */

const Obstacle = Type.Object({
  what: Type.String(),
  isLasting: Type.Boolean({
    description:
      'it stays when all servers are up and in sync: a topic has too few replicas, or the quorum too few voters',
  }),
})
export type Obstacle = Static<typeof Obstacle>

const Server = Type.Object({
  name: Type.String({ description: 'its first broker, or its metadata node' }),
  brokerIds: Type.Array(Id),
  metadataNodeId: Nullable(Type.Integer({ description: 'the one that votes, or should' })),
  state: Type.Unsafe<'UP' | 'BEHIND' | 'DOWN'>({ type: 'string', enum: ['UP', 'BEHIND', 'DOWN'] }),
  trouble: Nullable(Type.String({ description: 'why it is not UP' })),
  canStop: Type.Boolean({ description: 'every partition and the quorum can do without it now' }),
  obstacles: Type.Array(Obstacle, { description: 'why not' }),
})
export type ServerView = Static<typeof Server>

export const Servers = Type.Object({
  version: Version,
  verdict: Type.String(),
  servers: Type.Array(Server),
  advice: Nullable(Type.String({ description: 'names topics that could have more replicas' })),
})
export type ServersView = Static<typeof Servers>
