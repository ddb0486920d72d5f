import { nameOf } from '../../../src/clients/copy/ends.ts'
import type { TopicPartition } from '../../../src/shared/base/topic-partition.ts'
import { GROUPS_TOPIC } from '../../../src/shared/metadata/internal-topics.ts'
import { offsetCommit } from '../../../src/shared/protocol/kafka/apis/offset-commit.ts'
import { offsetDelete } from '../../../src/shared/protocol/kafka/apis/offset-delete.ts'
import { produce } from '../../../src/shared/protocol/kafka/apis/produce.ts'
import { batchWith, type KeyAndValue } from '../../../src/shared/protocol/kafka/records.ts'
import type { Chance } from '../../harness/chance.ts'
import { DELETE_PATH } from '../brokers/broker-process.ts'
import { coordinatorOf, type KafkaClient } from '../clients/kafka-client.ts'
import type { ClientsRun } from '../clients/run.ts'
import { INPUT } from '../clients/workload.ts'
import type { Copying } from './copying.ts'
import { OffsetHistory } from './offset-history.ts'

/** Is trimmed, and read by groups that are reset. */
export const LEDGER = 'ledger'
export const LEDGER_PARTITIONS = 2
/** Is compacted. */
export const TABLE = 'table'
export const GROUPS = ['billing', 'audit']

const TIMEOUT_MS = 2_500
const KEYS = 25
const TOMBSTONES = 0.1

/**
 * Changes the source in every way that a copy has to cope with. It works in bursts, so that `--finish` finds the source now
 * busy, now at rest, and now waking up.
 */
export class BusySource {
  readonly #copying: Copying
  readonly #run: ClientsRun
  readonly #chance: Chance
  readonly #client: KafkaClient
  readonly #histories = new Map<string, OffsetHistory>()
  readonly #restMs: number
  #values = 0
  stopped = false

  constructor(copying: Copying, chance: Chance) {
    const { run } = copying
    this.#copying = copying
    this.#run = run
    this.#chance = chance
    this.#client = run.clients.newClient()
    this.#restMs = chance.pick([300, 2_000, 6_000])
  }

  historyOf(groupId: string, place: TopicPartition): OffsetHistory {
    const key = `${groupId} ${nameOf(place)}`
    if (!this.#histories.has(key)) this.#histories.set(key, new OffsetHistory())
    return this.#histories.get(key)!
  }

  async run(): Promise<void> {
    const chance = this.#chance
    // A group without any offset may be forgotten, and a copy keeps what it has of such a group.
    for (const groupId of GROUPS)
      while (!(await this.#commit(groupId, { topic: INPUT, partition: 0 }, 0))) await this.#client.sleep(100)
    while (!this.stopped) {
      for (let left = chance.between(1, 60); left > 0 && !this.stopped; left--) {
        await this.#act()
        await this.#client.sleep(chance.exponential(20))
      }
      await this.#client.sleep(chance.exponential(this.#restMs))
    }
  }

  #act(): Promise<unknown> {
    const chance = this.#chance
    const ledger = { topic: LEDGER, partition: chance.between(0, LEDGER_PARTITIONS - 1) }
    if (chance.happens(0.01)) return this.#trim(ledger)
    if (chance.happens(0.1)) return this.#reset(chance.pick(GROUPS), ledger)
    return this.#write(chance.happens(0.3) ? ledger : { topic: TABLE, partition: 0 })
  }

  #write(place: TopicPartition): Promise<unknown> {
    const chance = this.#chance
    const record = (): KeyAndValue => ({
      key: Buffer.from(String(chance.between(1, KEYS))),
      value: chance.happens(TOMBSTONES) ? null : Buffer.from(String(++this.#values)),
    })
    const records = batchWith(Array.from({ length: chance.between(1, 3) }, record), {
      timestamp: this.#client.epoch,
    })
    const topics = [{ name: place.topic, partitions: [{ index: place.partition, records }] }]
    return this.#client.ask(place, produce, 9, {
      transactionalId: null,
      acks: -1,
      timeoutMs: TIMEOUT_MS,
      topics,
    })
  }

  async #trim(place: TopicPartition): Promise<void> {
    const { truth } = this.#copying
    const { records, coverage } = this.#run
    const leader = truth.leaderOf(place)
    if (leader === null) return
    const request = { method: 'POST', path: DELETE_PATH, body: { key: truth.keyOf(place) } }
    if ((await records.ask(leader, request, TIMEOUT_MS))?.status === 200) coverage.add('sourcesTrimmed')
  }

  async #reset(groupId: string, place: TopicPartition): Promise<void> {
    const { truth } = this.#copying
    const { coverage } = this.#run
    const offset = this.#chance.happens(0.15) ? null : this.#chance.between(0, truth.committed(place).length)
    if (await this.#commit(groupId, place, offset)) coverage.add('groupsReset')
  }

  /** `offset` null deletes it. Resolves with whether that is acknowledged. */
  async #commit(groupId: string, place: TopicPartition, offset: number | null): Promise<boolean> {
    const client = this.#client
    const coordinator = coordinatorOf(GROUPS_TOPIC, groupId)
    const acknowledged = this.historyOf(groupId, place).sent(offset, client.now)
    const partition = {
      partitionIndex: place.partition,
      committedOffset: offset ?? -1,
      committedLeaderEpoch: -1,
      committedMetadata: '',
    }
    const topics = [{ name: place.topic, partitions: [partition] }]
    const member = { generationId: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 }
    const answer = await (offset === null
      ? client.ask(coordinator, offsetDelete, 0, { groupId, topics })
      : client.ask(coordinator, offsetCommit, 9, { groupId, topics, ...member }))
    const isDone = answer?.topics[0]?.partitions[0]?.errorCode === 0
    if (isDone) acknowledged(client.now)
    return isDone
  }
}
