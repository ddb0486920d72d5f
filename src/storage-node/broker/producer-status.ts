import type { ProducerState } from '../records/producers/learn-batch.ts'

/** `first`: the offset of its first record in the partition. */
export type OpenTransaction = { readonly epoch: number; readonly first: number }

/** `isInDoubt`: its marker may be lost ({@link TransactionInDoubt}). */
export type UnendedTransaction = OpenTransaction & {
  readonly producerId: number
  readonly isInDoubt: boolean
}

/** What a partition knows of a producer. */
export type ProducerStatus = {
  /** -1: the producer is not known. */
  readonly epoch: number
  /** The epoch of the coordinator that wrote its last marker; null: none is known. */
  readonly coordinatorEpoch: number | null
  /** A number that changes with each marker of the producer. */
  readonly markers: number
}

/** A producer as DescribeProducers tells it: -1 stands for what it does not have. */
export type ActiveProducer = {
  readonly producerId: number
  readonly producerEpoch: number
  readonly lastSequence: number
  readonly lastTimestamp: number
  readonly coordinatorEpoch: number
  readonly currentTxnStartOffset: number
}

export function producerStatus({ producers }: ProducerState, producerId: number): ProducerStatus {
  const { epoch = -1, coordinatorEpoch = null } = producers.of(producerId) ?? {}
  return { epoch, coordinatorEpoch, markers: producers.markersOf(producerId) }
}

export function activeProducers({ producers, transactions }: ProducerState): ActiveProducer[] {
  return Array.from(producers.all, ({ id, epoch, time, batches, coordinatorEpoch = -1 }) => ({
    producerId: id,
    producerEpoch: epoch,
    lastTimestamp: time,
    coordinatorEpoch,
    lastSequence: batches.at(-1)?.lastSequence ?? -1,
    currentTxnStartOffset:
      (transactions.inDoubt.find(one => one.producerId === id) ?? transactions.open.get(id))?.first ?? -1,
  }))
}

export function unendedTransactions({
  transactions: { inDoubt, open },
}: ProducerState): UnendedTransaction[] {
  return [
    ...inDoubt.map(({ producerId, epoch, first }) => ({ producerId, epoch, first, isInDoubt: true })),
    ...Array.from(open, ([producerId, { epoch, first }]) => ({ producerId, epoch, first, isInDoubt: false })),
  ]
}
