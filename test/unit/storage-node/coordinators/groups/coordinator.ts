import type { TopicPartition } from '../../../../../src/shared/base/topic-partition.ts'
import { HostedPartition } from '../../../../../src/storage-node/broker/hosted-partition.ts'
import { ClusterTopics } from '../../../../../src/storage-node/coordinators/groups/cluster-topics.ts'
import { GroupShard } from '../../../../../src/storage-node/coordinators/groups/group-shard.ts'
import { GROUP_CODEC } from '../../../../../src/storage-node/coordinators/groups/stored-groups.ts'
import { CoordinatorLog } from '../../../../../src/storage-node/coordinators/runtime/coordinator-log.ts'
import type { JoinRequest } from '../../../../../src/storage-node/groups/classic/messages.ts'
import type { CommittedOffset } from '../../../../../src/storage-node/groups/offsets.ts'
import type { Rebalance } from '../../../../../src/storage-node/groups/rebalance.ts'
import { MemoryDisk } from '../../../../harness/disks/memory-disk.ts'
import { FakeClock } from '../../../metadata-node/consensus/fake-clock.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { openRecords } from '../../records/store.ts'

const RETENTION_MS = 7 * 24 * 3_600_000

export const NOBODY = { memberId: '', instanceId: null, generation: -1 }

/** A node that leads a partition of `__consumer_offsets`. The records of the partition are real. */
export class Coordinator {
  readonly machine: Machine
  readonly clock = new FakeClock()
  readonly hosted: HostedPartition
  readonly deletedTopics = new Set<string>()
  readonly rebalances: Rebalance[] = []
  /** What the configs say, for members that a new leader finds. */
  /** Where all logs begin. */
  logStart = Number.POSITIVE_INFINITY
  sessionMs = 45_000
  shard: GroupShard

  private constructor(machine: Machine, hosted: HostedPartition) {
    this.machine = machine
    this.hosted = hosted
    this.shard = this.#lead()
  }

  /** Starts with broker 1 as leader of the partition. The test answers for the other `replicas`. */
  static async start(replicas: readonly number[] = [1]): Promise<Coordinator> {
    const config = { 'segment.bytes': '20000' }
    const machine = new Machine().withBrokers(...replicas).withTopic('groups', [replicas], config)
    const { records } = await openRecords(new MemoryDisk())
    const parts = {
      records,
      brokerId: 1,
      clock: new FakeClock(),
      expiryClock: new FakeClock(),
      truncated: () => {},
      damaged: () => {},
    }
    return new Coordinator(machine, new HostedPartition(parts, machine.image.partition(0), null))
  }

  #lead(): GroupShard {
    const { image } = this.machine
    this.hosted.follow(image.partition(0), image, true, 0)

    const topics = new ClusterTopics(() => image, this.clock)
    const log = new CoordinatorLog(this.hosted, GROUP_CODEC, this.clock)
    const isCurrent = ({ topic }: TopicPartition) => !this.deletedTopics.has(topic)
    return new GroupShard({
      mayAdd: () => true,
      shareEvents: { statesAppeared() {}, replaced: async () => {} },
      log,
      clock: this.clock,
      initialDelayMs: 0,
      onRebalance: (_group, rebalance) => this.rebalances.push(rebalance),
      isCurrent,
      topics,
      sessionMsOf: () => this.sessionMs,
      retentionMs: () => RETENTION_MS,
      isInLog: ({ offset }) => offset >= this.logStart,
    })
  }

  isPending(group: string): boolean {
    return this.shard.isPending(group, { topic: 'read', partition: 0 })
  }

  /** Makes another node the leader. It reads the log, and each read takes `readMs`. */
  async next(readMs = 0): Promise<void> {
    this.shard.log.resign()
    this.machine.setStatus(1, 'OFFLINE')
    this.machine.setStatus(1, 'ONLINE')

    const { read } = this.hosted.log
    this.hosted.log.read = (offset, bytesMax) => {
      this.clock.now += readMs
      return read.call(this.hosted.log, offset, bytesMax)
    }

    this.shard = this.#lead()
    await this.shard.loading
    this.hosted.log.read = read
  }

  async commit(group: string, offset: number, partition = 0, caller = NOBODY): Promise<string | null> {
    return this.shard.commit(group, caller, [committed(offset, partition)])
  }

  /** Lets a member join a group and take everything. Returns the member's id, or the error. */
  async joined(group: string, request: Partial<JoinRequest> = {}): Promise<string> {
    const { memberId, generation, error } = (await this.shard.join(group, joining(request)))!
    if (error !== null) return error
    const caller = { memberId, instanceId: request.instanceId ?? null, generation }
    const assignments = [{ memberId, assignment: Buffer.from('everything') }]
    await this.shard.sync(group, { ...caller, protocolType: null, protocol: null, assignments })
    return memberId
  }

  /** Committed offset in partition 0, for each group. */
  get offsets(): Record<string, number | undefined> {
    return Object.fromEntries(
      Array.from(this.shard.groups, ({ id, committed }) => [
        id,
        committed.offsets.get({ topic: 'read', partition: 0 })?.offset,
      ]),
    )
  }
}

export function committed(offset: number, partition = 0): TopicPartition & CommittedOffset {
  return { topic: 'read', partition, offset, leaderEpoch: 3, metadata: 'why', time: 7, topicId: null }
}

export function joining(request: Partial<JoinRequest>): JoinRequest {
  return {
    memberId: '',
    newMemberId: 'a',
    asksForId: false,
    instanceId: null,
    protocolType: 'consumer',
    groupMaxSize: 100,
    clientId: 'client',
    clientHost: 'host',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 60_000,
    protocols: [{ name: 'range', metadata: Buffer.from('topics') }],
    ...request,
  }
}
