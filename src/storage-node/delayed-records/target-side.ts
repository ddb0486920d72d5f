/** What the leader of a partition tells the schedules whose target it is. */

import { timeoutOf, within } from '../../shared/io/clock.ts'
import { nextTurn } from '../../shared/io/in-steps.ts'
import { markerBatch } from '../../shared/protocol/kafka/end-marker.ts'
import { headerOf, isControl, lastOffsetOf } from '../../shared/protocol/kafka/record-batch.ts'
import type { RequestIn, ResponseIn } from '../../shared/protocol/peers/message.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { Broker } from '../broker/broker.ts'
import type { LocalPartition } from '../broker/local-partition.ts'
import { isLoadedSoon } from '../broker/partition-reads.ts'
import { COMMIT_TIMEOUT_MS, UNKNOWN } from '../broker/peer-client.ts'

/** One request searches this much. The schedule asks again for the rest. */
const SEARCH = { reads: 64, bytesEach: 1024 * 1024 }

type Asked = RequestIn<typeof messages.settleBatch>
type Settled = ResponseIn<typeof messages.settleBatch>

const NOT_NOW: Settled = { result: UNKNOWN, offset: -1 }

export function serveTargets(broker: Broker): void {
  const ledOf = ({ topicId, partition }: Pick<Asked, 'topicId' | 'partition'>): LocalPartition | null => {
    const led = broker.led(broker.clusterView.image.topicById(topicId), partition)
    return 'refused' in led ? null : led.hosted
  }
  broker.peers.serve(messages.showTargetEnd, async asked => ({ end: ledOf(asked)?.highWatermark ?? -1 }))
  broker.peers.serve(messages.settleBatch, async asked => {
    const hosted = ledOf(asked)
    return hosted === null ? NOT_NOW : settle(broker, hosted, asked)
  })
}

async function settle(broker: Broker, hosted: LocalPartition, asked: Asked): Promise<Settled> {
  const { producerId, producerEpoch } = asked
  const { leaderEpoch } = hosted
  // A partition forgets a producer after a day, and sooner if it has too many. It forgets a batch when a deposed leader has fenced a
  // later one. Its log still tells.
  const { epoch } = hosted.producerStatus(producerId)
  const isForgotten = epoch < 0 || epoch > producerEpoch + 1
  const found = isForgotten ? await search(broker, hosted, asked) : null
  if (!hosted.isLeader || hosted.leaderEpoch !== leaderEpoch) return NOT_NOW
  if (found !== null && found.result !== 'appended') return found

  // The batch may have arrived during the search. From here to the fence nothing else is appended.
  const offset = found?.offset ?? hosted.firstOffsetOf(producerId, producerEpoch)
  if (offset !== null)
    return (await isCommitted(broker, hosted, offset + 1)) ? { result: 'appended', offset } : NOT_NOW
  if (broker.writeFault !== null) return NOT_NOW
  // The marker of an aborted transaction fences the epochs before its own, at every later leader too. No consumer gets it.
  const fence = { producerId, producerEpoch: producerEpoch + 1, coordinatorEpoch: 0, isCommitted: false }
  const fenced = hosted.appendAsLeader(markerBatch(fence, broker.clock.epoch()))
  const isFenced = fenced.kind === 'appended' && (await isCommitted(broker, hosted, fenced.endOffset))
  return isFenced ? { result: 'fenced', offset: -1 } : NOT_NOW
}

/** Null: the log does not have the batch. */
async function search({ clock }: Broker, hosted: LocalPartition, asked: Asked): Promise<Settled | null> {
  const { end, highWatermark } = hosted
  let offset = asked.fromOffset
  for (let reads = 0; reads < SEARCH.reads; reads++) {
    offset = Math.max(offset, hosted.start)
    if (offset >= end) return null
    const read = await hosted.readNow({
      offset,
      bytesMax: SEARCH.bytesEach,
      upTo: 'logEnd',
      passesGaps: true,
    })
    if (read.kind === 'later' && (await isLoadedSoon(read, clock))) continue
    if (read.kind !== 'records') break
    for (const batch of read.batches) {
      const { producerId, producerEpoch, baseOffset } = headerOf(batch)
      if (producerId === asked.producerId && producerEpoch === asked.producerEpoch && !isControl(batch))
        return { result: 'appended', offset: baseOffset }
    }
    if (read.batches.length === 0) return null
    offset = lastOffsetOf(read.batches.at(-1)!) + 1
    await nextTurn(clock)
  }
  // The next leader may have other records behind the high watermark.
  return { result: 'searching', offset: Math.max(asked.fromOffset, Math.min(offset, highWatermark)) }
}

function isCommitted({ clock }: Broker, hosted: LocalPartition, end: number): Promise<boolean> {
  const committing = new Promise<boolean>(resolve => hosted.whenCommitted(end, resolve))
  return within(committing, timeoutOf(clock, COMMIT_TIMEOUT_MS), clock, false)
}
