import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { EndMarker } from '../../../../../src/shared/protocol/kafka/end-marker.ts'
import { HostedPartition } from '../../../../../src/storage-node/broker/hosted-partition.ts'
import { ProducerIds } from '../../../../../src/storage-node/coordinators/producer-ids.ts'
import { CoordinatorLog } from '../../../../../src/storage-node/coordinators/runtime/coordinator-log.ts'
import type { MarkerSender } from '../../../../../src/storage-node/coordinators/transactions/marker-sender.ts'
import {
  TRANSACTION_CODEC,
  transactionRecord,
} from '../../../../../src/storage-node/coordinators/transactions/stored-transactions.ts'
import { TransactionShard } from '../../../../../src/storage-node/coordinators/transactions/transaction-shard.ts'
import type { Transaction } from '../../../../../src/storage-node/transactions/transaction.ts'
import { MemoryDisk } from '../../../../harness/disks/memory-disk.ts'
import { FakeClock } from '../../../metadata-node/consensus/fake-clock.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { openRecords } from '../../records/store.ts'

const ID = 'billing'
const PARTITIONS = new Map([['t', new Set([0])]])

/** Nodes that lead a partition of `__transaction_state` one after the other. The records of the partition are real. */
class Coordinators {
  readonly #machine: Machine
  readonly #hosted: HostedPartition
  readonly #clock = new FakeClock()
  readonly #producerIds = new ProducerIds(async () => ({ first: 8, count: 1 }))
  /** Markers that were sent to partitions. */
  readonly markers: EndMarker[] = []

  private constructor(machine: Machine, hosted: HostedPartition) {
    this.#machine = machine
    this.#hosted = hosted
  }

  static async start(): Promise<Coordinators> {
    const machine = new Machine().withBrokers(1).withTopic('transactions', [[1]])
    const { records } = await openRecords(new MemoryDisk())
    const parts = {
      records,
      brokerId: 1,
      clock: new FakeClock(),
      expiryClock: new FakeClock(),
      truncated: () => {},
      damaged: () => {},
    }
    return new Coordinators(machine, new HostedPartition(parts, machine.image.partition(0), null))
  }

  #log() {
    const { image } = this.#machine
    this.#hosted.follow(image.partition(0), image, true, 0)
    return new CoordinatorLog(this.#hosted, TRANSACTION_CODEC, this.#clock)
  }

  async keep(transaction: Transaction): Promise<void> {
    const log = this.#log()
    await log.write({ records: [transactionRecord(ID, transaction)], transaction: null })
  }

  /** Makes the next node the leader. `reaches`: whether partitions answer it. */
  async next(reaches: boolean): Promise<TransactionShard> {
    this.#machine.setStatus(1, 'OFFLINE')
    this.#machine.setStatus(1, 'ONLINE')
    const send = async (marker: EndMarker): Promise<void> => {
      this.markers.push(marker)
      if (!reaches) await new Promise(() => {})
    }
    const markers = { send } as unknown as MarkerSender
    const parts = { clock: this.#clock, producerIds: this.#producerIds, markers }
    const shard = new TransactionShard({
      mayAdd: () => true,
      clonedAt: () => undefined,
      ...parts,
      log: this.#log(),
    })
    await shard.loading
    return shard
  }
}

const open: Transaction = {
  producerId: 7,
  producerEpoch: 3,
  state: 'Ongoing',
  timeoutMs: 60_000,
  partitions: PARTITIONS,
  startedAt: 0,
  changedAt: 0,
  previous: null,
  nextId: null,
}

for (const [what, producerEpoch, next] of [
  ['the next epoch', 3, { producerId: 7, producerEpoch: 4 }],
  ['another id, after the last epoch', 32_766, { producerId: 8, producerEpoch: 0 }],
] as const)
  test(`a producer is given ${what}, whichever coordinator it asks again`, async () => {
    const coordinators = await Coordinators.start()
    await coordinators.keep({ ...open, producerEpoch })
    const owner = { producerId: 7, producerEpoch }
    const first = await coordinators.next(false)
    assert.deepEqual(await first.endWithEpoch(ID, owner, true), next)

    const second = await coordinators.next(true)
    assert.deepEqual(await second.endWithEpoch(ID, owner, true), next)
    const sentMarkers = coordinators.markers.map(marker => [marker.producerEpoch, marker.isCommitted])
    assert.deepEqual(sentMarkers, [
      [producerEpoch + 1, true],
      [producerEpoch + 1, true],
    ])

    const third = await coordinators.next(true)
    assert.deepEqual(await third.endWithEpoch(ID, owner, true), next)
    assert.equal(await third.endWithEpoch(ID, owner, false), 'INVALID_TXN_STATE')
    assert.equal(await third.extend(ID, next, PARTITIONS), null)
  })
