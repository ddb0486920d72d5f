import { shareFetch } from '../../../src/shared/protocol/kafka/apis/share-groups.ts'
import { wholeBatches } from '../../../src/shared/protocol/kafka/fetched-batches.ts'
import { recordsIn } from '../../../src/shared/protocol/kafka/records.ts'
import type { Chance } from '../../harness/chance.ts'
import { excused } from '../excuses.ts'
import type { Delivery } from '../invariants/queues.ts'
import { violated } from '../invariants/violation.ts'
import type { Queue, QueuesRun } from './run.ts'

const [ACCEPT, RELEASE, REJECT] = [1, 2, 3]

/** Consumes one partition in share sessions, as one member after the other: each ends at its first error, or dies. */
export async function consumeShared(
  run: QueuesRun,
  queue: Queue,
  partition: number,
  chance: Chance,
): Promise<never> {
  for (;;) {
    await session(run, queue, partition, chance)
    await run.sleep(chance.exponential(100))
  }
}

async function session(run: QueuesRun, queue: Queue, partition: number, chance: Chance): Promise<void> {
  const { group: groupId, topic, topicId, judges } = queue
  const [client, memberId, judge] = [run.clients.newClient(), chance.uuid(), judges[partition]!]
  let held: Delivery[] = []
  for (let epoch = 0; run.isAtPeace || !chance.happens(0.03); epoch++) {
    const said = held.map(delivery => {
      const type = run.isAtPeace || chance.happens(0.6) ? ACCEPT : chance.pick([RELEASE, RELEASE, REJECT])
      judge.ending(delivery, type === ACCEPT)
      return { delivery, type }
    })
    const acknowledgementBatches = said.map(({ delivery: { offset }, type }) => ({
      firstOffset: offset,
      lastOffset: offset,
      acknowledgeTypes: [type],
    }))
    const askedAt = client.now
    const answer = await client.ask({ topic, partition }, shareFetch, 2, {
      groupId,
      memberId,
      shareSessionEpoch: epoch,
      maxWaitMs: 300,
      minBytes: 1,
      maxBytes: chance.pick([1, 100_000]),
      maxRecords: chance.pick([1, 5]),
      batchSize: 5,
      shareAcquireMode: chance.pick([0, 1]),
      isRenewAck: false,
      topics: [{ topicId, partitions: [{ partitionIndex: partition, acknowledgementBatches }] }],
      forgottenTopicsData: [],
    })
    if (answer?.errorCode !== 0) break
    const found = answer.responses[0]?.partitions[0]
    if ((found?.errorCode ?? 0) !== 0 || (found?.acknowledgeErrorCode ?? 0) !== 0) break
    // An offset before the start offset gets no error, whatever is said of it. It is finished either way.
    for (const { delivery, type } of said) if (type !== RELEASE) judge.finished(delivery, client.now)

    const records = [...wholeBatches(Buffer.concat(found?.records ?? []))].flatMap(recordsIn)
    held = (found?.acquiredRecords ?? []).flatMap(({ firstOffset, lastOffset, deliveryCount: count }) =>
      Array.from({ length: lastOffset - firstOffset + 1 }, (_, i): Delivery => {
        const offset = firstOffset + i
        const record = records.find(one => one.offset === offset)
        if (
          record === undefined &&
          !excused('acquired-without-record', run.queuePlan.losesJobs, `${topic}/${partition} ${offset}`)
        )
          violated('Q3', `${topic}/${partition}: offset ${offset} is acquired without its record`)
        const times = { askedAt, gotAt: client.now, heldUntil: Number.NEGATIVE_INFINITY }
        const delivery = {
          offset,
          value: `${record?.value ?? ''}`,
          count,
          holder: memberId,
          lock: `${memberId} ${epoch}`,
          ...times,
        }
        if (record !== undefined) run.delivered(judge, delivery)
        run.coverage.add('jobsFetchedInSessions')
        return delivery
      }),
    )
    await run.sleep(chance.exponential(4 * run.queuePlan.thinkMs))
  }
  void client.end()
}
