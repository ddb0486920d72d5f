import type { Acl } from 'dmq-wire/security/acl'
import { assert, present } from '../base/assert.ts'
import type { SecurityChange } from '../security/security-table.ts'
import { SecurityTable } from '../security/security-table.ts'
import { withoutVerifiers } from '../security/user.ts'
import { type Broker, isActiveStatus } from './broker.ts'
import { canonical } from './canonical.ts'
import { topicConfigUnder } from './cluster-config.ts'
import { hashCluster } from './cluster-hash.ts'
import { type ClusterRow, clusterRowOf, FIRST_CLUSTER, isFirst } from './cluster-row.ts'
import { type MinIsr, minIsrFor, minIsrSetting } from './min-isr.ts'
import { configAtBroker } from './own-config.ts'
import { originalReplicas } from './reassignment.ts'
import type { Reassignment, ReassignmentCause } from './replication.ts'
import { type RowHash, RowHasher, StateHash } from './state-hash.ts'
import type { ChangedRows } from './table/changed-rows.ts'
import type { Departure } from './table/departure.ts'
import type { PartitionPage } from './table/partition-page.ts'
import type { OnTight, OnTrouble, PartitionHealth } from './table/partition-scan.ts'
import {
  type CapturedTable,
  type LoadedTable,
  type Partition,
  PartitionTable,
  type ReplicaColumn,
} from './table/partition-table.ts'
import type { Reassignments } from './table/reassignments.ts'
import type { CapturedLists } from './table/replica-lists.ts'
import { RowSet } from './table/row-set.ts'
import { SortedNames } from './table/sorted-names.ts'
import { hashTier, TierTable } from './table/tier-table.ts'
import { type Topics, TopicTable } from './table/topic-table.ts'
import { NO_TIER, type PartitionTier, type TierRow } from './tier.ts'
import { collisionKey, type Topic } from './topic.ts'

/** Methods that applying commands may call. Everybody else sees an {@link Image}. */
export type WritableImage = {
  putCluster(cluster: ClusterRow): void
  putSecurity(rows: readonly SecurityChange[]): void
  putBroker(broker: Broker): void
  removeBroker(brokerId: number): void
  addTopic(topic: Omit<Topic, 'rows'>, partitions: readonly Partition[]): void
  addPartitions(topic: Topic, partitions: readonly Partition[]): void
  changeTopic(topic: Topic): void
  removeTopic(topic: Topic): void
  changePartition(row: number, partition: Partition): void
  changePartitions(changed: ChangedRows): void
  putTier(tier: PartitionTier): void
  advance(version: number, time: number): void
}

/**
 * The metadata of the cluster at one version. Everybody may read it. Only applied commands change it. Snapshots and
 * rendered images fill a new one.
 *
 * Invariants: every row of the partition table belongs to one topic. The state hash is the sum over all brokers, topics,
 * partitions, tiers, users and ACLs, and over the row of the cluster once somebody has changed that. Names in `topicNames` are sorted.
 */
export class Image implements WritableImage {
  #cluster = FIRST_CLUSTER
  #clusterHash = hashCluster(FIRST_CLUSTER)
  readonly security = new SecurityTable()
  readonly #brokers = new Map<number, Broker>()
  /** Topics by the numbers that the partition table gives them: every topic has a partition. */
  readonly #topics = new TopicTable()
  /** Topic names that contain a `.`, by their collision key: `a_b` maps to `a.b`. */
  readonly #collisionKeys = new Map<string, string>()
  readonly #names = new SortedNames()
  readonly #partitions = new PartitionTable()
  readonly #hash = new StateHash()
  readonly #tiers = new TierTable()
  #version = 0
  #layoutVersion = 0
  #time = 0

  /** Log index of the last command that changed the image; 0 while it is empty. */
  get version(): number {
    return this.#version
  }

  /** The same, but commits of tiers do not count. They are frequent, and need no look at all partitions. */
  get layoutVersion(): number {
    return this.#layoutVersion
  }

  /** Time of the last command that changed the image, in epoch milliseconds. It never runs back. */
  get time(): number {
    return this.#time
  }

  /** The state hash. This object changes with the image. */
  get hashLanes(): RowHash {
    return this.#hash
  }

  get stateHash(): string {
    return this.#hash.toString()
  }

  get partitionCount(): number {
    return this.#partitions.count
  }

  get cluster(): ClusterRow {
    return this.#cluster
  }

  /** Returns the configs in force for a topic: see {@link topicConfigUnder}. */
  configOf(topic: Pick<Topic, 'config'>, brokerId?: number): Topic['config'] {
    return topicConfigUnder(
      brokerId === undefined ? this.#cluster.config : configAtBroker(this.#cluster, brokerId),
      topic,
    )
  }

  minIsrOf(partition: Partition): MinIsr {
    const { config } = this.topicById(partition.topicId)!
    return minIsrFor(config, this.#cluster, originalReplicas(partition).length)
  }

  broker(brokerId: number): Broker | undefined {
    return this.#brokers.get(brokerId)
  }

  /** Returns the brokers by ascending id. */
  brokers(): Broker[] {
    return [...this.#brokers.values()].sort((a, b) => a.brokerId - b.brokerId)
  }

  /** Returns whether the broker may lead, and be in ISRs. */
  isActive = (brokerId: number): boolean => {
    const status = this.#brokers.get(brokerId)?.status
    return status !== undefined && isActiveStatus(status)
  }

  isDraining = (brokerId: number): boolean => this.#brokers.get(brokerId)?.status === 'DRAINING'

  topic(name: string): Topic | undefined {
    const number = this.#topics.numberOf(name)
    return number === undefined ? undefined : this.#topics.at(number)
  }

  topicById(id: string): Topic | undefined {
    const number = this.#partitions.numberOfTopic(id)
    return number === undefined ? undefined : this.#topics.at(number)
  }

  /** Returns the name of the topic that is equal to this name, or differs from it only in `.` and `_`. */
  topicLike(name: string): string | undefined {
    const key = collisionKey(name)
    return this.#collisionKeys.get(key) ?? (this.#topics.numberOf(key) === undefined ? undefined : key)
  }

  /** Sorted. */
  get topicNames(): readonly string[] {
    return this.#names.all()
  }

  /** Returns whether a partition lies in the row. Rows of deleted topics are used again. */
  hasRow(row: number): boolean {
    return this.#partitions.has(row)
  }

  partition(row: number): Partition {
    return this.#partitions.at(row)
  }

  get tiers(): Pick<TierTable, 'isEmpty' | 'ofTopic' | 'all'> {
    return this.#tiers
  }

  tierOf(topicId: string, partition: number): TierRow {
    return this.#tiers.get(topicId, partition) ?? NO_TIER
  }

  partitionsOf(topic: Topic): Partition[] {
    return topic.rows.map(row => this.#partitions.at(row))
  }

  /** Returns the partitions whose replicas are being moved or wait for that, sorted by topic and id. */
  reassignments(): TopicPartition[] {
    return this.#namedOf(this.moves)
  }

  /** Returns the partitions whose replicas are being moved for one of these causes, sorted by topic and id. */
  movesFor(...causes: readonly ReassignmentCause[]): TopicPartition[] {
    return this.#namedOf([...this.moves.begun].filter(([, { cause }]) => causes.includes(cause)))
  }

  /** Moves by row: those that have begun, and those that wait. */
  get moves(): Reassignments {
    return this.#partitions.moves
  }

  #namedOf(moves: Iterable<readonly [number, Reassignment]>): TopicPartition[] {
    return Array.from(moves, ([row]) => this.named(row)).sort(byName)
  }

  /** Returns the partitions whose first replica could lead, but does not. At most `max`. */
  partitionsLedByOthers(max: number, mayLead: (brokerId: number) => boolean): TopicPartition[] {
    const rows = this.#partitions.scan.rowsLedByOthers(max, mayLead)
    return rows.map(row => this.named(row))
  }

  /** Returns at most `max` partitions, without the first `skipped` ones. */
  partitionsWithoutLeader(max: number, skipped = 0): TopicPartition[] {
    const rows = this.#partitions.scan.rowsWithoutLeader(skipped + max).slice(skipped)
    return rows.map(row => this.named(row))
  }

  /** Returns the partition in a row, with its topic. */
  named(row: number): TopicPartition {
    return { topic: this.#topics.at(this.#partitions.topicNumber(row))!, partition: this.#partitions.at(row) }
  }

  rowsWithReplicaOn(brokerId: number): number[] {
    return this.#partitions.scan.rowsWithReplicaOn(brokerId)
  }

  /**
   * Computes what the new state of a broker changes in the rows with a replica on it. `others` has the rows that are left
   * out: those that are being moved, and those of `except`.
   */
  depart(departure: Departure, except = new RowSet()): { changed: ChangedRows; others: number[] } {
    return this.#partitions.depart(departure, except)
  }

  /** Returns the number of a row's topic. Numbers are small. Another topic may get the number when this one is gone. */
  topicNumber(row: number): number {
    return this.#partitions.topicNumber(row)
  }

  /** Returns the numbers of the topics of these rows, each once. */
  topicNumbersOf(rows: Int32Array): Int32Array {
    return this.#partitions.topicNumbersOf(rows)
  }

  topicOfNumber(number: number): Topic | undefined {
    return this.#topics.at(number)
  }

  eachTightPartition(left: (replicas: readonly number[]) => number, visit: OnTight): void {
    this.#partitions.scan.tight(left, visit)
  }

  partitionHealth(onTrouble?: OnTrouble): PartitionHealth {
    return this.#partitions.scan.health(
      brokerId => this.#brokers.get(brokerId)?.status === 'ONLINE',
      onTrouble,
    )
  }

  /** Counts the partitions that the broker leads, and all that it has a replica of. */
  countsOf(brokerId: number): { leaders: number; replicas: number } {
    return this.#partitions.scan.countsOf(brokerId)
  }

  get topicCount(): number {
    return this.#topics.size
  }

  replicaCounts(): Map<number, { leaders: number; replicas: number }> {
    return this.#partitions.scan.counts()
  }

  /** Returns every replica list, with how many partitions have it. */
  replicaLists(): CapturedLists {
    return this.#partitions.replicaLists()
  }

  /** Captures all topics as they are now, sorted by name. The image may go on changing. */
  captureTopics(): Topics {
    return this.#topics.capture(this.topicNames)
  }

  /** Captures all topics as they are now, by their numbers. The image may go on changing. */
  captureNumberedTopics(): (number: number) => Topic {
    return this.#topics.captureNumbered()
  }

  /** Copies the replicas of each row as they are now. The copy stays while the image goes on changing. */
  captureReplicas(): ReplicaColumn {
    return this.#partitions.captureReplicas()
  }

  // Writing.

  putCluster(cluster: ClusterRow): void {
    this.#hash.subtract(this.#clusterHash)
    const hasNewMinimum = minIsrSetting({}, cluster) !== minIsrSetting({}, this.#cluster)
    this.#cluster = clusterRowOf(cluster)
    this.#clusterHash = hashCluster(this.#cluster)
    this.#hash.add(this.#clusterHash)

    for (const name of hasNewMinimum ? this.topicNames : []) {
      const topic = this.topic(name)!
      this.#partitions.setRules(this.#numberOf(topic), topic.config, cluster)
    }
  }

  putSecurity(rows: readonly SecurityChange[]): void {
    for (const row of rows) {
      const before = this.security.write(row)
      if (before !== null) this.#hash.subtract(hashSecurity(before))
      if (!row.kind.endsWith('Removed')) this.#hash.add(hashSecurity(row))
    }
  }

  putBroker(broker: Broker): void {
    const before = this.#brokers.get(broker.brokerId)
    if (before !== undefined) this.#hash.subtract(hashBroker(before))
    this.#brokers.set(broker.brokerId, broker)
    this.#hash.add(hashBroker(broker))
  }

  removeBroker(brokerId: number): void {
    this.#hash.subtract(hashBroker(present(this.#brokers.get(brokerId), 'broker')))
    this.#brokers.delete(brokerId)
  }

  addTopic(topic: Omit<Topic, 'rows'>, partitions: readonly Partition[]): void {
    const isNew = this.topic(topic.name) === undefined && this.topicById(topic.id) === undefined
    assert(isNew, 'topic names and ids are unique')
    this.#addCollisionKey(topic.name)
    this.#names.add(topic.name)
    this.#setTopic({ ...topic, rows: this.#addRows(partitions) })
  }

  addPartitions(topic: Topic, partitions: readonly Partition[]): void {
    this.changeTopic({ ...topic, rows: [...topic.rows, ...this.#addRows(partitions)] })
  }

  #addRows(partitions: readonly Partition[]): number[] {
    const rows = partitions.map(partition => this.#partitions.add(partition))
    this.#hash.add(this.#partitions.hashOfAll(rows))
    return rows
  }

  #addCollisionKey(name: string): void {
    const key = collisionKey(name)
    if (key !== name) this.#collisionKeys.set(key, name)
  }

  changeTopic(topic: Topic): void {
    this.#hash.subtract(hashTopic(present(this.topicById(topic.id), 'topic')))
    this.#setTopic(topic)
  }

  removeTopic(topic: Topic): void {
    this.#hash.subtract(this.#partitions.hashOfAll(topic.rows))
    this.#topics.remove(this.#numberOf(topic))
    for (const row of topic.rows) this.#partitions.remove(row)
    this.#hash.subtract(hashTopic(topic))
    for (const tier of this.#tiers.removeTopic(topic.id)) this.#hash.subtract(hashTier(tier))
    this.#collisionKeys.delete(collisionKey(topic.name))
    this.#names.remove(topic.name)
  }

  changePartition(row: number, partition: Partition): void {
    this.#hash.subtract(this.#partitions.hashOf(row))
    this.#partitions.update(row, partition)
    this.#hash.add(this.#partitions.hashOf(row))
  }

  changePartitions(changed: ChangedRows): void {
    this.#hash.add(this.#partitions.updateAll(changed))
  }

  putTier(tier: PartitionTier): void {
    const before = this.#tiers.set(tier)
    if (before !== undefined) this.#hash.subtract(hashTier(before))
    this.#hash.add(hashTier(tier))
  }

  advance(version: number, time: number, changesLayout = true): void {
    assert(version > this.#version && time >= this.#time, 'versions and times only grow')
    if (changesLayout) this.#layoutVersion = version
    this.#version = version
    this.#time = time
  }

  // Snapshots.

  /** Captures the image as it is now. The image may go on changing. The capture must be released, once. */
  capture(): CapturedImage {
    return {
      version: this.#version,
      time: this.#time,
      stateHash: this.stateHash,
      ...(isFirst(this.#cluster) ? {} : { cluster: this.#cluster }),
      security: this.security.rows(),
      brokers: [...this.#brokers.values()],
      topics: this.#topics.capture(),
      names: this.#names.all(),
      table: this.#partitions.capture(),
      tiers: this.#tiers.all(),
    }
  }

  release({ table }: CapturedImage): void {
    this.#partitions.release(table)
  }

  /** Begins to fill this image, which is empty, with a captured one. */
  load({ version, time, cluster, brokers, table }: LoadedHead): void {
    if (cluster !== undefined) this.putCluster(cluster)
    for (const broker of brokers) this.putBroker(broker)
    this.#partitions.load(table)
    this.#layoutVersion = version
    this.#version = version
    this.#time = time
  }

  loadPage(page: PartitionPage): void {
    this.#partitions.loadPage(page)
  }

  /** Loads a topic. All pages must be loaded before. */
  loadTopic(topic: Topic): void {
    this.#partitions.assignTopic(topic.rows, topic.id)
    this.#setTopic(topic)
    this.#addCollisionKey(topic.name)
    this.#hash.add(this.#partitions.hashOfAll(topic.rows))
  }

  /** Loads the names of all topics, sorted. The topics must be loaded before. */
  loadNames(names: readonly string[]): void {
    // Takes the string that the topic has, not an equal one: there may be hundreds of thousands.
    this.#names.load(names.map(name => this.#nameOf(name) ?? name))
  }

  #nameOf(name: string): string | undefined {
    const number = this.#topics.numberOf(name)
    return number === undefined ? undefined : this.#topics.nameOf(number)
  }

  #numberOf({ id }: Topic): number {
    return present(this.#partitions.numberOfTopic(id), 'number of a topic')
  }

  #setTopic(topic: Topic): void {
    const number = this.#numberOf(topic)
    this.#topics.set(number, topic)
    this.#partitions.setRules(number, topic.config, this.#cluster)
    this.#hash.add(hashTopic(topic))
  }
}

export type TopicPartition = { readonly topic: Topic; readonly partition: Partition }

function byName(a: TopicPartition, b: TopicPartition): number {
  if (a.topic.name === b.topic.name) return a.partition.id - b.partition.id
  return a.topic.name < b.topic.name ? -1 : 1
}

export type CapturedImage = {
  readonly version: number
  readonly time: number
  readonly stateHash: string
  /** Left out while nobody has changed it: then releases from before there were levels can read the snapshot. */
  readonly cluster?: ClusterRow
  readonly security: readonly SecurityChange[]
  readonly brokers: readonly Broker[]
  readonly topics: Topics
  readonly names: readonly string[]
  readonly table: CapturedTable
  readonly tiers: readonly PartitionTier[]
}

export type LoadedHead = Pick<CapturedImage, 'version' | 'time' | 'cluster' | 'brokers'> & {
  readonly table: LoadedTable
}

function hashSecurity(row: SecurityChange): RowHash {
  if ('acl' in row) return new RowHasher().text(canonicalAcl(row.kind, row.acl)).finish()
  return new RowHasher().text(canonical(row.kind === 'userSet' ? withoutVerifiers(row) : row)).finish()
}

/** Returns what {@link canonical} would, many times faster: one command may have 10,000 of these rows. */
function canonicalAcl(kind: string, acl: Acl): string {
  const { host, operation, patternType, permission, principal, resourceName, resourceType } = acl
  return JSON.stringify({
    acl: { host, operation, patternType, permission, principal, resourceName, resourceType },
    kind,
  })
}

function hashBroker(broker: Broker): RowHash {
  const { brokerId, ...rest } = broker
  return new RowHasher().number(brokerId).text(canonical(rest)).finish()
}

function hashTopic({ id, name, config, replicationFactor, createdAt, modifiedAt, rows }: Topic): RowHash {
  const hasher = new RowHasher().text(id).text(name).number(replicationFactor).number(rows.length)
  for (const key of Object.keys(config).sort()) hasher.text(key).text(config[key]!)
  return hasher.number(createdAt).number(modifiedAt).finish()
}
