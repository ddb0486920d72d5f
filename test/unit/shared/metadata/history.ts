import { registrationOf } from '../../../../src/shared/metadata/broker.ts'
import type { Command } from '../../../../src/shared/metadata/command.ts'
import { isRefilled } from '../../../../src/shared/metadata/commands/note-refill.ts'
import { FEATURES } from '../../../../src/shared/metadata/features.ts'
import type { Image } from '../../../../src/shared/metadata/image.ts'
import { isWaiting } from '../../../../src/shared/metadata/reassignment.ts'
import type { Partition } from '../../../../src/shared/metadata/table/partition-table.ts'
import { allowing } from '../../../../src/shared/security/application-acls.ts'
import { SECURE } from '../../../../src/shared/security/mode.ts'
import { Chance } from '../../../harness/chance.ts'
import { tierCommand } from './tier-history.ts'

const NEWEST = FEATURES['metadata.version'].max
const BROKER_IDS = [0, 1, 2, 3, 7]
const TOPIC_NAMES = ['orders', 'a.b', 'a_b', 'logs', 'x', 'no such topic!', 'y']
const CONFIG_VALUES: readonly [string, string | null][] = [
  ['min.insync.replicas', '1'],
  ['min.insync.replicas', '2'],
  ['min.insync.replicas', '3'],
  ['min.insync.replicas', null],
  ['unclean.leader.election.enable', 'true'],
  ['unclean.leader.election.enable', 'false'],
  ['retention.ms', '1000'],
  ['cleanup.policy', 'delete, compact'],
  ['retention.ms', 'soon'],
  ['no.such.key', '1'],
]

const MOVE_LIMITS = [
  { movesMax: null },
  { movesMax: 0 },
  { movesMax: 2 },
  { moveBytesPerSecond: 1_000 },
  { movesMax: null, moveBytesPerSecond: null },
] as const

type Draw = (image: Image) => Command

/**
 * A random history of commands, the same for the same seed. It looks at the image, so that most commands make sense there: brokers crash,
 * stop, drain, restart with and without proof of a clean stop, move, are removed and come back; topics are created, changed, deleted, and get
 * other replicas. Some commands are stale, malformed or ask for the impossible, and some have a time before that of the last one.
 */
export class History {
  readonly #chance: Chance
  readonly #tierChance: Chance
  readonly #draws: readonly [number, Draw][]
  #clock = 1_000_000
  #serial = 0
  #count = 0

  constructor(seed: number) {
    this.#chance = new Chance(seed)
    this.#tierChance = new Chance(seed + 1)
    this.#draws = [
      [0.18, image => this.#updateStatus(image)],
      [0.27, image => this.#register(image)],
      [0.295, image => this.#unregister(image)],
      [0.34, image => this.#drain(image)],
      [0.56, image => this.#updateISR(image)],
      [0.6, image => this.#reportRemovals(image)],
      [0.75, image => this.#alterReplicas(image)],
      [0.8, image => this.#electLeaders(image)],
      [0.895, image => this.#createTopic(image)],
      [0.905, image => this.#deleteTopic(image)],
      [0.955, image => this.#updateConfig(image)],
      [0.985, image => this.#changeCluster(image)],
      [1, image => this.#createPartitions(image)],
    ]
  }

  next(image: Image): Command {
    // Beside the count, so that the other commands stay as they are.
    const everyN = image.cluster.features['metadata.version'] === NEWEST ? 5 : 50
    if (this.changesSecurity && this.#count % everyN === 1 && this.#securedAt !== this.#count)
      return this.#changeSecurity(image)
    if (this.changesSecurity && this.#count % (2 * everyN) === 3 && this.#tieredAt !== this.#count) {
      this.#tieredAt = this.#count
      return tierCommand(image, this.#tierChance, this.#clock)
    }
    this.#count += 1
    // These are so rare that they come at fixed places: as random draws they would take the place of other commands.
    if (this.#count % 150 === 0) return { type: 'RaiseLeaderEpochsCommand', time: this.#time(), leap: 1_000 }
    if (this.#count % 60 === 0) return this.#changeQuota()
    if (this.#count % 60 === 45) return this.#changeOwnConfig()
    if (this.#count % 60 === 13 || this.#count % 60 === 17) return this.#noteWriteFault(image)
    if (this.#count % 60 === 30) return this.#changeConfig()
    if (image.brokers().some(broker => isRefilled(image, broker))) return this.#noteRefill(image)
    if (this.#count % 20 === 7 && image.brokers().some(({ missingDisks }) => missingDisks))
      return this.#noteRefill(image)
    const draw = this.#chance.fraction()
    return this.#draws.find(([upTo]) => draw < upTo)![1](image)
  }

  #time(): number {
    this.#clock += this.#chance.between(-40, 100)
    return this.#clock
  }

  #brokerId(image: Image): number {
    const known = image.brokers()
    const stranger = known.length === 0 || this.#chance.happens(0.05)
    return stranger ? this.#chance.pick(BROKER_IDS) : this.#chance.pick(known).brokerId
  }

  #newcomer(image: Image): number | null {
    const unknown = BROKER_IDS.filter(brokerId => image.broker(brokerId) === undefined)
    return unknown.length > 0 && this.#chance.happens(0.7) ? this.#chance.pick(unknown) : null
  }

  #register(image: Image): Command {
    const brokerId = this.#newcomer(image) ?? this.#brokerId(image)
    const before = image.broker(brokerId)
    const repeats = before !== undefined && this.#chance.happens(0.3)
    const incarnationId = this.#chance.happens(0.7) ? `process ${++this.#serial}` : null
    const missingEpoch = before?.missingDisks?.[0]?.brokerEpoch ?? null
    const amends = !repeats || this.#chance.happens(0.3)

    return {
      type: 'RegisterBrokerCommand',
      time: this.#time(),
      brokerId,
      host: 'localhost',
      port: repeats ? before.port : 9000 + this.#chance.between(0, 3),
      rack: this.#chance.pick([null, 'a', 'b']),
      resources: this.#chance.happens(0.3)
        ? {}
        : { disk: this.#chance.between(1, 3), cpu: 0.5, journalFrames: 1 },
      listeners: this.#chance.happens(0.7) ? [] : [{ name: 'PLAIN', host: 'localhost', port: 9092 }],
      incarnationId: repeats ? before.incarnationId : incarnationId,
      pairedMetadataServiceId: this.#chance.pick([null, 1]),
      ...(amends ? {} : registrationOf(before)),
      previousBrokerEpoch:
        before !== undefined && this.#chance.happens(0.6) ? before.brokerEpoch : missingEpoch,
    }
  }

  #noteWriteFault(image: Image): Command {
    const faulty = image.brokers().find(({ fault }) => fault !== undefined)
    const brokerId = faulty?.brokerId ?? this.#chance.pick([this.#brokerId(image), this.#brokerId(image), 99])
    const fault =
      this.#count % 60 === 13 ? { reason: 'its disk is full', copies: this.#chance.happens(0.5) } : null
    const brokerEpoch = image.broker(brokerId)?.brokerEpoch ?? 0
    return { type: 'NoteWriteFaultCommand', time: this.#clock, brokerId, brokerEpoch, fault }
  }

  #noteRefill(image: Image): Command {
    const missed = image.brokers().find(broker => isRefilled(image, broker))
    return {
      type: 'NoteRefillCommand',
      time: this.#clock,
      brokerId: missed?.brokerId ?? this.#chance.pick([this.#brokerId(image), 99]),
    }
  }

  #updateStatus(image: Image): Command {
    const away = image.brokers().filter(({ brokerId }) => !image.isActive(brokerId))
    const returns = away.length > 0 && this.#chance.happens(0.5)
    const brokerId = returns ? this.#chance.pick(away).brokerId : this.#brokerId(image)
    const epoch = image.broker(brokerId)?.brokerEpoch ?? 1

    return {
      type: 'UpdateBrokerStatusCommand',
      time: this.#time(),
      brokerId,
      brokerEpoch: this.#chance.happens(0.1) ? epoch - 1 : epoch,
      status: this.#chance.happens(returns ? 0.95 : 0.3)
        ? 'ONLINE'
        : this.#chance.pick(['OFFLINE', 'OFFLINE', 'SHUTTING_DOWN']),
      reason: 'chance',
    }
  }

  #drain(image: Image): Command {
    const awaited = image
      .reassignments()
      .flatMap(({ partition }) => (isWaiting(partition) ? partition.reassignment!.target : []))
    const among = awaited.length > 0 && this.#chance.happens(0.5)

    return {
      type: 'DrainBrokerCommand',
      time: this.#time(),
      brokerId: among ? this.#chance.pick(awaited) : this.#brokerId(image),
      mode: among ? 'DECOMMISSION' : this.#chance.pick(['DRAIN', 'DECOMMISSION', null, null]),
    }
  }

  #changeCluster(image: Image): Command {
    const time = this.#time()
    if (this.#chance.happens(image.cluster.features['metadata.version'] !== NEWEST ? 0.6 : 0.3))
      return {
        type: 'UpdateFeaturesCommand',
        time,
        levels: { 'metadata.version': this.#chance.pick([1, 2, 2, 3, NEWEST]) },
      }

    if (this.#chance.happens(0.6))
      return { type: 'ThrottleMovesCommand', time, ...this.#chance.pick(MOVE_LIMITS) }
    if (this.#chance.happens(0.25))
      return { type: 'NoteDeletionCommand', time, queue: `queue-${this.#count % 3}` }
    return this.#chance.happens(0.5)
      ? this.#allocateProducerIds(image)
      : { type: 'RebalanceCommand', time, wanted: this.#chance.happens(0.5) }
  }

  #changeConfig(): Command {
    const value = ['5', '5', null, 'many'][Math.floor(this.#count / 60) % 4]!
    return { type: 'ChangeClusterConfigCommand', time: this.#clock, config: { 'num.partitions': value } }
  }

  #changeOwnConfig(): Command {
    const value = ['50000', '50000', 'long', null][Math.floor(this.#count / 60) % 4] as string | null
    const config = { 'consumer.session.timeout.ms': value }
    return { type: 'ChangeOwnConfigCommand', time: this.#clock, kind: 'group', name: 'billing', config }
  }

  changesSecurity = true
  #securedAt = 0
  #tieredAt = 0
  #securityChanges = 0

  #changeSecurity({ security }: Image): Command {
    this.#securedAt = this.#count
    const time = this.#clock
    const [turn, variant] = [this.#securityChanges % 5, Math.floor(this.#securityChanges++ / 5) % 3]
    const acl = allowing('User:ada', 'READ', 'TOPIC', 'orders*')
    const credentials = { scrypt: { iterations: 1, verifier: `secret ${this.#count}` } }
    const token = {
      id: `${this.#count}`,
      expiresAt: 2 ** 50,
      verifier: 'secret',
      credentialsVersion: security.users.get('ada')?.credentialsVersion ?? 0,
    }
    if (turn === 0)
      return {
        type: 'ChangeUserCommand',
        time,
        name: 'ada',
        ...(variant === 0 ? { action: 'change' } : { action: 'upsert', credentials, addAcls: [acl] }),
      }
    if (turn === 1)
      return {
        type: 'ChangeTokensCommand',
        time,
        name: 'ada',
        ...(variant === 2 ? { remove: ['none'] } : { add: token }),
      }
    if (turn === 2)
      return {
        type: 'ChangeAclsCommand',
        time,
        add: variant === 0 ? [acl] : [],
        remove: variant === 1 ? [{}] : [],
      }
    if (turn === 4) {
      const key = { type: 'certificate', id: `${this.#count}`.padStart(variant === 1 ? 1 : 64, '0') } as const
      const bob = { type: 'disabledUser', id: 'bob' } as const
      const isDisabled = security.revocationOf(bob) !== undefined
      const [add, remove] = variant === 2 ? [[], []] : isDisabled ? [[key], [bob]] : [[key, bob], []]
      return { type: 'ChangeRevocationsCommand', time, add, remove }
    }
    return { type: 'SetSecurityModeCommand', time, settings: { ...SECURE, rights: 'logged' } }
  }

  #changeQuota(): Command {
    const limit = this.#count % 180 === 0 ? null : 100
    return {
      type: 'ChangeQuotaCommand',
      time: this.#clock,
      clientId: 'a',
      limits: { producer_byte_rate: limit },
    }
  }

  #allocateProducerIds(image: Image): Command {
    const brokerId = this.#brokerId(image)
    return {
      type: 'AllocateProducerIdsCommand',
      time: this.#time(),
      brokerId,
      brokerEpoch: (image.broker(brokerId)?.brokerEpoch ?? 1) - (this.#chance.happens(0.2) ? 1 : 0),
      first: (image.cluster.nextProducerId ?? 0) + this.#chance.pick([0, 0, 1_000, -1_000]),
      count: 1_000,
    }
  }

  #unregister(image: Image): Command {
    const away = image.brokers().filter(({ status }) => status === 'OFFLINE')
    const brokerId = this.#chance.happens(0.6) ? (away.at(-1)?.brokerId ?? 0) : this.#brokerId(image)
    return {
      type: 'UnregisterBrokerCommand',
      time: this.#time(),
      brokerId,
      force: this.#chance.happens(0.7),
    }
  }

  /** Sets the ISRs of two partitions. The sender usually leads them, knows their epochs, and names brokers that are active. */
  #updateISR(image: Image): Command {
    const partitions = image.topicNames.flatMap(name => image.partitionsOf(image.topic(name)!))
    const led = partitions.filter(({ leader }) => leader !== null)
    const moving = led.filter(({ reassignment }) => reassignment !== null)
    const among = moving.length > 0 && this.#chance.happens(0.5) ? moving : led
    const one = this.#chance.pick(among.length > 0 ? among : [null])

    const brokerId = one?.leader ?? this.#brokerId(image)
    const others = partitions.filter(({ leader }) => leader === brokerId || this.#chance.happens(0.05))
    const chosen = [one, this.#chance.pick([...others, null])].filter(partition => partition !== null)

    return {
      type: 'UpdateISRCommand',
      time: this.#time(),
      brokerId,
      brokerEpoch: (image.broker(brokerId)?.brokerEpoch ?? 1) - (this.#chance.happens(0.05) ? 1 : 0),
      changes: chosen.map(partition => this.#isrChange(image, partition)),
    }
  }

  #isrChange(image: Image, { topicId, id, leaderEpoch, partitionEpoch, replicas, leader }: Partition) {
    const caughtUp = this.#chance.pick([0.2, 0.6, 0.6, 1])
    const members = replicas.filter(
      brokerId => brokerId === leader || this.#chance.happens(image.isActive(brokerId) ? caughtUp : 0.03),
    )

    return {
      topic: this.#chance.happens(0.03) ? 'nosuch' : image.topicById(topicId)!.name,
      ...this.#topicId(topicId),
      partition: id,
      leaderEpoch: leaderEpoch + this.#off(),
      partitionEpoch: partitionEpoch + this.#off(),
      newIsr: members.map(brokerId => ({
        brokerId,
        brokerEpoch: (image.broker(brokerId)?.brokerEpoch ?? 1) - (this.#chance.happens(0.03) ? 1 : 0),
      })),
    }
  }

  /** The topic's id, which only nodes of this release send. Now and then it belongs to a deleted topic. */
  #topicId(topicId: string): { readonly topicId?: string } {
    if (this.#chance.happens(0.8)) return {}
    return { topicId: this.#chance.happens(0.1) ? 'a topic that was deleted' : topicId }
  }

  /** Reports followers that have fallen behind. Sometimes the report is late, or wrong. */
  #reportRemovals(image: Image): Command {
    const brokerId = this.#brokerId(image)
    const chosen = [this.#partition(image), this.#partition(image)].filter(partition => partition !== null)

    return {
      type: 'UpdateISRCommand',
      time: this.#time(),
      brokerId,
      brokerEpoch: image.broker(brokerId)?.brokerEpoch ?? 1,
      changes: chosen.map(({ topicId, id, replicas, leaderEpoch }) => ({
        topic: image.topicById(topicId)!.name,
        partition: id,
        removed: this.#chance.pick(replicas),
        ...(this.#chance.happens(0.5) ? {} : { leaderEpoch: leaderEpoch + this.#off() }),
      })),
    }
  }

  /** Begins moves, lets them wait, changes their target, repeats and cancels them. */
  #alterReplicas(image: Image): Command {
    const moving = image.reassignments().map(({ partition }) => partition)
    const waiting = moving.filter(isWaiting)
    if (waiting.length > 0 && this.#chance.happens(0.3))
      return this.#itsTurn(image, this.#chance.pick(waiting))

    const among = (): Partition | null =>
      moving.length > 0 && this.#chance.happens(0.35) ? this.#chance.pick(moving) : this.#partition(image)
    const chosen = [among(), ...(this.#chance.happens(0.3) ? [among()] : [])]

    return {
      type: 'AlterReplicasCommand',
      time: this.#time(),
      cause: this.#chance.pick(['MANUAL', 'MANUAL', 'DECOMMISSION', 'REBALANCE', 'RECOVERY']),
      ...(this.#chance.happens(0.5) ? {} : { movesMax: this.#chance.between(0, 3) }),
      changes: chosen
        .filter(partition => partition !== null)
        .map(partition => ({
          topic: this.#chance.happens(0.03) ? 'nosuch' : image.topicById(partition.topicId)!.name,
          ...this.#topicId(partition.topicId),
          partition: partition.id,
          ...(this.#chance.happens(0.8) ? {} : { partitionEpoch: partition.partitionEpoch + this.#off() }),
          replicas: this.#aim(image, partition),
        })),
    }
  }

  #itsTurn(image: Image, { topicId, id, reassignment, partitionEpoch }: Partition): Command {
    const { name: topic } = image.topicById(topicId)!
    const { target: replicas } = reassignment!
    const changes = [{ topic, topicId, partition: id, partitionEpoch, replicas }]
    const movesMax = this.#chance.between(0, 3)

    return {
      type: 'AlterReplicasCommand',
      time: this.#time(),
      cause: 'MANUAL',
      changes,
      movesMax,
      inTurn: true,
    }
  }

  /** Returns a new target: other brokers, the present ones in another order or only some of them, or the same target again. Null cancels the move. */
  #aim(image: Image, { replicas, reassignment }: Partition): readonly number[] | null {
    const draw = this.#chance.fraction()
    if (draw < (reassignment === null ? 0.03 : 0.35)) return null
    if (draw < 0.4) return reassignment?.target ?? replicas
    if (draw < 0.5) return [...replicas].reverse()
    if (draw < 0.6) return replicas.slice(this.#chance.between(0, 1))
    return this.#replicas(image, this.#chance.pick([1, 2, 2, 3, 3, 4]))
  }

  #electLeaders(image: Image): Command {
    const partitions = image.topicNames.flatMap(name => image.partitionsOf(image.topic(name)!))
    const lost = partitions.filter(({ leader }) => leader === null)
    const among = lost.length > 0 && this.#chance.happens(0.5) ? lost : partitions
    const chosen = among.length === 0 ? [] : [this.#chance.pick(among), this.#chance.pick(among)]

    return {
      type: 'ElectLeadersCommand',
      time: this.#time(),
      electionType: this.#chance.happens(0.6) ? 'PREFERRED' : 'UNCLEAN',
      partitions: chosen.map(({ topicId, id }) => ({
        topic: image.topicById(topicId)!.name,
        partition: this.#chance.happens(0.05) ? 99 : id,
      })),
    }
  }

  #partition(image: Image): Partition | null {
    const partitions = image.topicNames.flatMap(name => image.partitionsOf(image.topic(name)!))
    return partitions.length === 0 ? null : this.#chance.pick(partitions)
  }

  #off(): number {
    return this.#chance.happens(0.06) ? this.#chance.pick([-1, 1]) : 0
  }

  #createTopic(image: Image): Command {
    this.#serial += 1
    return {
      type: 'CreateTopicCommand',
      time: this.#time(),
      topicName: this.#chance.pick(TOPIC_NAMES),
      topicId: this.#chance.happens(0.05) ? this.#takenTopicId(image) : `topic ${this.#serial}`,
      assignments: this.#assignments(image, this.#chance.between(1, 4)),
      config: this.#config(false) as Record<string, string>,
    }
  }

  #takenTopicId(image: Image): string {
    return image.topic(image.topicNames[0] ?? '')?.id ?? `topic ${this.#serial}`
  }

  #createPartitions(image: Image): Command {
    const topicName = this.#topicName(image)
    const topic = image.topic(topicName)
    return {
      type: 'CreatePartitionsCommand',
      time: this.#time(),
      topicName,
      from: (topic?.rows.length ?? 1) - (this.#chance.happens(0.1) ? 1 : 0),
      assignments: this.#assignments(image, topic?.replicationFactor ?? 1),
    }
  }

  #deleteTopic(image: Image): Command {
    return { type: 'DeleteTopicCommand', time: this.#time(), topicName: this.#topicName(image) }
  }

  /** Changes the config of a topic, often of one with leaderless partitions: the change can give them a leader. */
  #updateConfig(image: Image): Command {
    const lost = image.topicNames.filter(name =>
      image.partitionsOf(image.topic(name)!).some(({ leader }) => leader === null),
    )
    const among = lost.length > 0 && this.#chance.happens(0.5)

    return {
      type: 'UpdateTopicConfigCommand',
      time: this.#time(),
      topicName: among ? this.#chance.pick(lost) : this.#topicName(image),
      config: this.#config(true),
    }
  }

  #topicName(image: Image): string {
    const stranger = image.topicNames.length === 0 || this.#chance.happens(0.1)
    return this.#chance.pick(stranger ? TOPIC_NAMES : image.topicNames)
  }

  #config(mayUnset: boolean): Record<string, string | null> {
    const values = CONFIG_VALUES.filter(([, value]) => mayUnset || value !== null)
    const count = this.#chance.between(0, 2)
    return Object.fromEntries(Array.from({ length: count }, () => this.#chance.pick(values)))
  }

  #assignments(image: Image, replicationFactor: number): number[][] {
    const partitions = this.#chance.between(1, 3)
    return Array.from({ length: partitions }, () => this.#replicas(image, replicationFactor))
  }

  #replicas(image: Image, replicationFactor: number): number[] {
    if (this.#chance.happens(0.02)) return [0, 0]
    if (this.#chance.happens(0.02)) return [99]
    const left = image.brokers().map(({ brokerId }) => brokerId)
    const replicas: number[] = []
    while (left.length > 0 && replicas.length < replicationFactor)
      replicas.push(...left.splice(this.#chance.between(0, left.length - 1), 1))
    return replicas
  }
}
