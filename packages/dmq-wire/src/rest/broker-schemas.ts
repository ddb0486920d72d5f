import { type Static, Type } from 'typebox'
import { closed, Id, Nullable, Text, Time, Version } from './fields.ts'
import { read } from './queries.ts'
import { DRAIN_STATES } from './texts/drain-text.ts'

export const Port = Type.Integer({ minimum: 1, maximum: 65_535 })
export const Host = Type.String({ minLength: 1, maxLength: 255, pattern: '^[A-Za-z0-9._:-]+$' })
export const HostId = Type.Integer({
  minimum: 0,
  maximum: 2 ** 31 - 1,
  description: 'the id of the first broker of its machine; left out: it is that broker, or alone there',
})
export const ListenerSchema = Type.Object({ name: Text(100), host: Host, port: Port }, closed)

export const ListBrokersQuery = Type.Object(
  { ...read, limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 10_000 })), after: Type.Optional(Id) },
  closed,
)
export type ListBrokersQuery = Static<typeof ListBrokersQuery>

export const BrokerSchema = Type.Object({
  brokerId: Id,
  host: Type.String(),
  port: Type.Integer(),
  rack: Nullable(Type.String()),
  hostId: Type.Optional(HostId),
  status: Type.String(),
  statusReason: Type.String(),
  statusSince: Time,
  drain: Nullable(
    Type.Object({
      mode: Type.String(),
      since: Time,
      leaders: Type.Integer(),
      replicas: Type.Integer(),
      state: Type.Optional(Type.Enum([...DRAIN_STATES])),
    }),
  ),
  health: Nullable(Type.Record(Type.String(), Type.Unknown())),
  brokerEpoch: Version,
  incarnationId: Nullable(Type.String()),
  registeredAt: Time,
  modifiedAt: Time,
  lastHeartbeatAt: Nullable(Time),
  pairedMetadataServiceId: Nullable(Id),
  resources: Type.Record(Type.String(), Type.Number()),
  diskUsedPercent: Type.Optional(
    Nullable(Type.Integer({ description: 'as df counts it; null: it reports no disk' })),
  ),
  listeners: Type.Array(ListenerSchema),
  fault: Type.Optional(
    Type.Object(
      {
        reason: Type.String(),
        copies: Type.Boolean({ description: 'false: nor from its leaders' }),
        since: Time,
      },
      { description: 'why it takes no records of clients' },
    ),
  ),
  diskMissingSince: Type.Optional(
    Type.Integer({ description: 'it has started without its disk, and is not refilled yet' }),
  ),
  leaders: Type.Integer(),
  replicas: Type.Integer(),
})
export type BrokerView = Static<typeof BrokerSchema>
export const BrokerListSchema = Type.Object({
  version: Version,
  brokers: Type.Array(BrokerSchema),
  next: Type.Optional(Id),
})
