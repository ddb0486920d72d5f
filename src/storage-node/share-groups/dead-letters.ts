import { DEAD_MARK, parseEarlierAttempts, RUN_HEADER } from 'dmq-wire/rest/status-limits'
import { assert } from '../../shared/base/assert.ts'
import { sleep } from '../../shared/io/clock.ts'
import { isDeadLetterHeader } from '../../shared/protocol/kafka/dead-letter.ts'
import type { KeyAndValue } from '../../shared/protocol/kafka/records.ts'
import { headerIn } from '../../shared/protocol/kafka/scheduled-record.ts'
import type { Broker } from '../broker/broker.ts'
import type { Death } from '../delivery/letter-writer.ts'
import { DeadLetterBatch, type DeadLetterWriter, LETTERS_AT_ONCE } from '../delivery/letter-writer.ts'
import { failureText } from '../shares/job.ts'
import { recordOf } from './acquisition.ts'
import type { SharePartitionLeader } from './share-partition-leader.ts'

const RETRY_MS = 250

export type DeadLettersParts = {
  readonly broker: Broker
  readonly letterWriter: DeadLetterWriter
  /** Called each time that dead letters cannot be written, which is several times a second. */
  readonly onLetterFault?: ((share: SharePartitionLeader) => void) | undefined
}

/**
 * Writes the dead letters of a share group. A death is committed first, then its dead letter, and then that the job is done. So a crash
 * gives two letters, and never none.
 */
export class DeadLetters {
  readonly #parts: DeadLettersParts
  readonly #busy = new WeakSet<SharePartitionLeader>()

  constructor(parts: DeadLettersParts) {
    this.#parts = parts
  }

  /** Goes on until the share has no dead job, or has ended. */
  async write(share: SharePartitionLeader): Promise<void> {
    if (this.#busy.has(share)) return
    this.#busy.add(share)
    try {
      while (share.isOurs && share.partition.dead.size > 0) {
        const writing = this.#writeSome(share, share.partition.rules.letterTopic!)
        share.letterWrite = writing
        share.letterFault = await writing
        if (share.letterFault === null) continue
        if (share.isOurs) this.#parts.onLetterFault?.(share)
        await sleep(this.#parts.broker.clock, RETRY_MS)
      }
    } finally {
      this.#busy.delete(share)
    }
  }

  async #writeSome(share: SharePartitionLeader, name: string): Promise<string | null> {
    const dead = [...share.partition.dead.values().take(LETTERS_AT_ONCE)].sort((a, b) => a - b)
    let letters = new Map<number, KeyAndValue>()
    share.lettered = new Set()
    const fault = await this.#parts.letterWriter.send(name, async bytesMax => {
      if (!(await share.commit())) return 'the coordinator of the group does not answer'
      letters = await lettersOf(share, dead, bytesMax)
      return letters.size === 0 ? 'the records cannot be read now' : [...letters.values()]
    })
    if (fault !== null) return fault
    for (const offset of letters.keys()) {
      share.partition.archive(offset)
      share.lettered.add(offset)
    }
    share.changed()
    return null
  }
}

/** Returns the letters of as many of these jobs as fit into a batch, by their offsets. */
async function lettersOf(
  share: SharePartitionLeader,
  offsets: readonly number[],
  bytesMax: number,
): Promise<Map<number, KeyAndValue>> {
  const batch = new DeadLetterBatch<number>(bytesMax)
  for (const offset of offsets) {
    const record = share.partition.rules.copiesRecords ? await recordOf(share, offset) : undefined
    if (record === null || !share.partition.dead.has(offset)) continue
    const own = typeof record === 'object' ? withoutEarlierRun(record) : record
    if (!batch.add(offset, deathOf(share, offset, own), own)) break
  }
  return batch.letters
}

/** A dead letter that a client has written back is a new job. With the run of its original, a redrive would drop its own dead letter as outdated. */
function withoutEarlierRun(record: KeyAndValue): KeyAndValue {
  const { headers = [] } = record
  const isWrittenBack =
    headers.findLastIndex(isDeadLetterHeader) > headers.findLastIndex(({ name }) => name === RUN_HEADER) ||
    `${headerIn(record, RUN_HEADER)}`.endsWith(DEAD_MARK)
  return isWrittenBack ? { ...record, headers: headers.filter(({ name }) => name !== RUN_HEADER) } : record
}

function deathOf(
  { key, log, partition: { state }, topicName }: SharePartitionLeader,
  offset: number,
  record: KeyAndValue | string | undefined,
): Death {
  const run = typeof record === 'object' ? headerIn(record, RUN_HEADER) : null
  const job = state.jobs.get(offset)
  assert(job?.state === 'dead', 'only a dead job gets a dead letter')
  return {
    topic: topicName,
    partition: key.partition,
    offset,
    group: key.group,
    deliveryCount: parseEarlierAttempts(`${run}`) + job.deliveryCount,
    message: failureText(job),
    topicId: key.topicId,
    leaderEpoch: log.epochAt(offset) ?? -1,
    death: `${key.partition}-${offset}-${job.lock}-${job.diedAt}`,
  }
}
