import { Id, Nullable, Text, Time } from 'dmq-wire/rest/fields'
import { type Static, Type } from 'typebox'
import { FOREIGN_NODES_MAX } from '../../base/foreign-nodes.ts'

export const MetadataProcess = Type.Object({
  id: Id,
  url: Type.String(),
  incarnationId: Nullable(Type.String({ description: 'new at each start; null: it is not known' })),
})
export type MetadataProcess = Static<typeof MetadataProcess>

export const MetadataProcesses = Type.Object({
  clusterId: Nullable(Type.String()),
  nodes: Type.Array(MetadataProcess, { description: 'the node asked, and the other members of its quorum' }),
})
export type MetadataProcesses = Static<typeof MetadataProcesses>

export const ForeignNodeSchema = Type.Object({
  kind: Type.Union([Type.Literal('metadata'), Type.Literal('storage')]),
  id: Id,
  url: Nullable(Text(300)),
  otherClusterId: Type.Optional(Text(64)),
  reason: Text(1_000),
  since: Time,
})

export const ForeignNodeList = Type.Array(ForeignNodeSchema, {
  maxItems: FOREIGN_NODES_MAX,
  description:
    'processes with the cluster key that were refused in the last five minutes, such as copies of nodes',
})
