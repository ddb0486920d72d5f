import { BrokerSchema } from 'dmq-wire/rest/broker-schemas'
import { closed, described, Id, Nullable, Text, Time, Version } from 'dmq-wire/rest/fields'
import { NameQuery } from 'dmq-wire/rest/named-path'
import Type, { type Static } from 'typebox'
import { FindingsSchema, PartitionState } from './history-schemas.ts'
import { ForeignNodeList } from './node-schemas.ts'
import { ClusterSummarySchema } from './schemas.ts'
import { Servers } from './server-schemas.ts'

/** The whole cluster at a glance, and how it came to be so. */

const OneOf = <const Name extends string>(...names: Name[]) =>
  Type.Unsafe<Name>({ type: 'string', enum: names })

const State = OneOf('SERVED', 'MOVING', 'AT_RISK', 'BROKEN')
export type State = Static<typeof State>

const RankedFinding = Type.Object({
  ...FindingsSchema.properties.findings.items.properties,
  state: State,
  about: Type.Object({
    kind: OneOf('topic', 'broker', 'group', 'queue', 'quorum'),
    name: Type.Optional(Type.String()),
    names: Type.Optional(
      Type.Array(Type.String(), {
        description: 'of up to 100 queues with the same trouble. `name` is the first',
      }),
    ),
  }),
})
export type RankedFinding = Static<typeof RankedFinding>

export const ClusterFindings = Type.Object({
  version: Version,
  state: State,
  verdict: Type.String({ description: 'one sentence' }),
  since: Nullable(Time),
  cluster: Type.Optional(
    Type.Object(
      { state: State, verdict: Type.String(), since: Nullable(Time) },
      { description: 'the same without the dead jobs, which are the trouble of their applications' },
    ),
  ),
  findings: Type.Array(RankedFinding, { description: 'the worst first' }),
  servers: Type.Optional(Servers),
})
export type ClusterFindings = Static<typeof ClusterFindings>

const Election = Type.Object({
  term: Version,
  leader: Id,
  before: Nullable(
    Type.Integer({ description: 'the controller before; null: the first that this node knows' }),
  ),
  lastHeardAt: Nullable(Time),
  lostAt: Nullable(Time),
  campaignAt: Nullable(Type.Integer({ description: 'when this node asked for votes' })),
  electedAt: Time,
  pauseMs: Nullable(Type.Integer({ description: 'from the last sign of the one before' })),
  version: Type.Integer({ description: 'the metadata that this node had then' }),
})
export type Election = Static<typeof Election>

export const QuorumOverview = Type.Object({
  nodeId: Type.Integer({
    description: 'whose view this is; only the controller knows how far the others are',
  }),
  term: Version,
  controllerId: Nullable(Id),
  commitIndex: Version,
  members: Type.Array(
    Type.Object({
      id: Id,
      url: Nullable(Type.String()),
      isVoter: Type.Boolean(),
      matchIndex: Nullable(Version),
      lag: Nullable(Type.Integer({ description: 'entries' })),
      lastContactMs: Nullable(Type.Integer()),
    }),
  ),
  diverged: Type.Array(Type.String(), { description: 'nodes whose metadata has another state hash' }),
  newcomers: Type.Optional(
    Type.Array(Type.Object({ id: Id, waitsFor: Type.String() }), {
      description: 'metadata nodes that ask to join the quorum',
    }),
  ),
  refusals: Type.Optional(Type.Array(Type.Object({ nodeId: Id, strangers: ForeignNodeList }))),
})
export type QuorumOverview = Static<typeof QuorumOverview>

export const Overview = Type.Object({
  ...ClusterFindings.properties,
  time: Time,
  clusterId: Nullable(Type.String()),
  nodeId: Id,
  quorum: QuorumOverview,
  elections: Type.Array(Election, {
    description: 'as this node has seen them since its start; the newest last',
  }),
  brokers: Type.Array(Type.Object({ ...BrokerSchema.properties, rate: Nullable(Type.Number()) })),
  isRebalancing: Type.Boolean(),
  topics: Type.Integer(),
  partitions: ClusterSummarySchema.properties.partitions,
})
export type Overview = Static<typeof Overview>

/** The data of an event of `GET /events`. `overview` is for those who may describe the cluster. `others`: the further metadata nodes that answer. */
export type Pulse = {
  readonly version: number
  readonly time: number
  readonly others?: readonly { readonly id: number; readonly url: string }[]
  readonly overview?: Overview
}

export const DiffQuery = Type.Object({ from: Version, to: Version }, closed)
export const HistoryDiff = Type.Object({
  from: Version,
  to: Version,
  brokers: Type.Array(
    Type.Object({ brokerId: Id, before: Nullable(Type.String()), after: Nullable(Type.String()) }),
  ),
  partitions: Type.Array(
    Type.Object({ topic: Type.String(), partition: Id, before: PartitionState, after: PartitionState }),
  ),
  others: Type.Array(Type.Object({ version: Version, text: Type.String() }), {
    description: 'changes that are about neither, such as new topics and configs',
  }),
  complete: Type.Boolean({ description: 'false: a list is cut, here or in the history' }),
})
export type HistoryDiff = Static<typeof HistoryDiff>

export const StepsQuery = Type.Object({ since: Time }, closed)
const Step = Type.Object({
  time: Time,
  kind: OneOf('HEARD', 'LOST', 'CAMPAIGN', 'ELECTED', 'CHANGE', 'APPLIED'),
  text: Type.String(),
  version: Version,
  controllerId: Type.Optional(Nullable(Id)),
  brokerId: Type.Optional(Id),
  statuses: Type.Optional(
    Type.Array(
      Type.Object({ brokerId: Id, before: Nullable(Type.String()), after: Nullable(Type.String()) }),
      {
        description: 'of the brokers whose status a change has changed',
      },
    ),
  ),
})
export type Step = Static<typeof Step>
export const Steps = Type.Object({
  version: Version,
  steps: Type.Array(Step, { description: 'in the order of the log' }),
  complete: Type.Boolean({ description: 'false: the present is further than the last step' }),
})
export type Steps = Static<typeof Steps>

export const VersionTimes = Type.Object({
  brokerId: Id,
  versions: Type.Array(Type.Object({ version: Version, time: Time }), {
    description: 'the newest, oldest first',
  }),
})
export type VersionTimes = Static<typeof VersionTimes>

export const RightsQuery = Type.Object(
  { topic: Type.Optional(Text(249)), group: NameQuery.properties.name },
  closed,
)
const Operations = Type.Array(Type.String())
export const RightsView = Type.Object({
  principal: Type.String(),
  hasUsers: Type.Boolean({ description: 'false: there is nobody to log in as' }),
  cluster: Type.Array(Type.String(), { description: 'with ADMINISTER for users, ACLs and the mode' }),
  createsTopics: Type.Boolean({ description: 'of some name' }),
  topic: Operations,
  group: Operations,
})
export type RightsView = Static<typeof RightsView>

export const TopicConfigs = Type.Object({
  configs: Type.Array(
    Type.Object({
      name: Type.String({ description: 'the name of the config, such as retention.ms' }),
      value: Type.String({ description: 'the value in force' }),
      source: described(OneOf('topic', 'cluster', 'default'), 'where the value comes from'),
      otherwise: Type.String({ description: 'the value if the topic sets none' }),
      purpose: Type.String({ description: 'what the config does' }),
    }),
    { description: 'all topic configs, also those that have their default' },
  ),
})
export type TopicConfigs = Static<typeof TopicConfigs>

/** Media type of the stream of events. */
export const EVENTS = 'text/event-stream'
