import {
  CLUSTER_NAME,
  OPERATIONS,
  type Operation,
  PATTERN_TYPES,
  PERMISSIONS,
  RESOURCE_TYPES,
  type ResourceType,
} from 'dmq-wire/security/acl'
import { Gate } from '../../src/testing/gate.ts'
import { PATIENCE_MS, until } from '../../src/testing/until.ts'
import { startScratchKafka } from '../harness/apache-kafka/scratch-kafka.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { apiVersions, createAcls, describeQuorum } from '../harness/kafka/apis.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { logIn } from '../harness/kafka/sasl-client.ts'
import { ADMIN, allUsers, passwordOf } from './rights.ts'

/** A cluster that cases are played on. Its brokers have the ids 1, 2, … and the racks `rack-1`, `rack-2`, … */
export type System = AsyncDisposable & {
  readonly ports: readonly number[]
  /** True: clients log in, as the users of `rights.ts`, and have only their rights. */
  readonly hasRights: boolean
  /** Resolves when every broker acts on all changes that were answered until now. */
  caughtUp(): Promise<void>
}

/** `hasTiers`: it has tiered storage, Kafka in a folder and DMQ in memory. `gate` sees the requests to DMQ. */
export type Extras = { readonly hasTiers?: boolean; readonly gate?: Gate }

const rackOf = (id: number): string => `rack-${id}`

/** Opens a connection to a broker. `user` counts where there are rights; null: it does not log in. */
export async function connectTo(
  { ports, hasRights }: Pick<System, 'ports' | 'hasRights'>,
  broker: number,
  user: string | null = ADMIN,
): Promise<RawClient> {
  const client = await RawClient.connect(ports[broker - 1]!)
  if (!hasRights || user === null) return client
  const { errorCode, errorMessage } = await logIn(client, {
    mechanism: 'PLAIN',
    username: user,
    password: passwordOf(user),
  })
  if (errorCode !== 0) throw new Error(`${user} cannot log in: ${errorMessage}`)
  return client
}

async function withRules(system: System): Promise<System> {
  if (!system.hasRights) return system
  const creations = [...allUsers()].flatMap(([user, rights]) =>
    rights.map(right => {
      const [type, operation] = right.split('.') as [ResourceType, Operation]
      const resource = {
        resourceType: RESOURCE_TYPES[type],
        resourceName: type === 'CLUSTER' ? CLUSTER_NAME : '*',
        patternType: PATTERN_TYPES.LITERAL,
      }
      return {
        ...resource,
        principal: `User:${user}`,
        host: '*',
        operation: OPERATIONS[operation],
        permissionType: PERMISSIONS.ALLOW,
      }
    }),
  )
  const client = await connectTo(system, 1)
  await client.ask(createAcls, 3, { creations })
  client.close()
  await system.caughtUp()
  return system
}

export async function startDmq(
  brokers: number,
  hasRights = false,
  { gate = new Gate(), hasTiers }: Extras = {},
): Promise<System> {
  const security = hasRights
    ? {
        users: Object.fromEntries(
          Array.from(allUsers().keys(), user => [user, { password: passwordOf(user) }]),
        ),
      }
    : undefined
  // Kafka's default, which a cluster inside a test shortens.
  const flags = { 'group-heartbeat-interval-ms': '5000' }
  const cluster = await InnerCluster.start(brokers, flags, { rackOf, security, gate, lacksBucket: !hasTiers })
  return withRules({
    hasRights,
    ports: cluster.kafkaPorts,
    caughtUp: () => cluster.caughtUp(),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  })
}

function kafkaWithRights(): string[] {
  const users = [ADMIN, ...allUsers().keys()].map(user => `"user_${user}"="${passwordOf(user)}"`).join(' ')
  const module = 'org.apache.kafka.common.security.plain.PlainLoginModule required'
  return [
    'listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name=PLAINTEXT',
    'sasl.enabled.mechanisms=PLAIN',
    'sasl.mechanism.inter.broker.protocol=PLAIN',
    `listener.name.plaintext.plain.sasl.jaas.config=${module} username="${ADMIN}" password="${passwordOf(ADMIN)}" ${users};`,
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    // Brokers reach the controllers without a login.
    `super.users=User:${ADMIN};User:ANONYMOUS`,
  ]
}

function kafkaWithTiers(folder: string): string[] {
  return [
    'remote.log.storage.system.enable=true',
    'remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage',
    `rsm.config.dir=${folder}`,
    'remote.log.metadata.manager.listener.name=PLAINTEXT',
    'rlmm.config.remote.log.metadata.topic.replication.factor=1',
    'rlmm.config.remote.log.metadata.topic.min.isr=1',
    'rlmm.config.remote.log.metadata.topic.num.partitions=1',
    'remote.log.manager.task.interval.ms=200',
    'log.retention.check.interval.ms=200',
    'log.initial.task.delay.ms=0',
  ]
}

export async function startApacheKafka(
  brokers: number,
  hasRights = false,
  { hasTiers }: Extras = {},
): Promise<System> {
  const kafka = await startScratchKafka(brokers, (id, folder) => [
    ...(hasTiers ? kafkaWithTiers(folder) : []),
    `broker.rack=${rackOf(id)}`,
    'replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector',
    'group.share.min.record.lock.duration.ms=1000',
    'metadata.max.idle.interval.ms=10',
    ...(hasRights ? kafkaWithRights() : []),
  ])
  const { ports } = kafka
  const clients = await Promise.all(ports.map((_, i) => connectTo({ ports, hasRights }, i + 1)))

  // Cases that ask while a look is under way share the next one.
  let [last, next]: [Promise<void>, Promise<void> | null] = [Promise.resolve(), null]
  return withRules({
    hasRights,
    ports,
    caughtUp() {
      next ??= last.then(() => {
        next = null
        last = haveApplied(clients)
        return last
      })
      return next
    },
    async [Symbol.asyncDispose]() {
      for (const client of clients) client.close()
      await kafka[Symbol.asyncDispose]()
    },
  })
}

/** A broker of Kafka tells an offset of the metadata before it has acted on it. When it tells a later one, it has. */
async function haveApplied(clients: readonly RawClient[]): Promise<void> {
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const committed = (await clients[0]!.ask(describeQuorum, 0, { topics })).topics[0]!.partitions[0]!
    .highWatermark
  for (const client of clients) {
    const beyond = (offset: number): Promise<number> =>
      until(
        async () => {
          const answer = await client.ask(apiVersions, 3, {
            clientSoftwareName: 'referee',
            clientSoftwareVersion: '1',
          })
          return answer.finalizedFeaturesEpoch > offset ? answer.finalizedFeaturesEpoch : null
        },
        PATIENCE_MS,
        () => 'a broker of Kafka does not follow its controller',
      )
    await beyond(await beyond(committed - 2))
  }
}
