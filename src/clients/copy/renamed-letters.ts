// A dead letter names its queue and its topic, and a queue takes only those with its own name for its dead jobs. So they follow --rename.

import { TAKES_DEAD_LETTERS } from '../../shared/metadata/topic-config.ts'
import { decompressed } from '../../shared/protocol/kafka/compression.ts'
import { DEAD_LETTER_HEADERS } from '../../shared/protocol/kafka/dead-letter.ts'
import { type Header, recordsIn } from '../../shared/protocol/kafka/records.ts'
import { thinnedBatch } from '../../shared/protocol/kafka/rewritten-batch.ts'
import type { Config } from './ends.ts'

type Renamed = ReadonlyMap<string, string>

/** Returns what gives the batches of a topic the new names. Their records must be readable. */
export function deadLetterRenamer(renamed: Renamed, config: Config): (batch: Buffer) => Promise<Buffer> {
  if (renamed.size === 0 || config[TAKES_DEAD_LETTERS] !== 'true') return async batch => batch
  return async batch => {
    const records = recordsIn(await decompressed(batch))
    if (!records.some(({ headers }) => headers.some(header => newNameIn(renamed, header)))) return batch
    const letters = records.map(record => ({
      ...record,
      headers: record.headers.map(header => {
        const name = newNameIn(renamed, header)
        return name === undefined ? header : { ...header, value: Buffer.from(name) }
      }),
    }))
    return thinnedBatch(batch, letters)
  }
}

function newNameIn(renamed: Renamed, { name, value }: Header): string | undefined {
  const hasName = name === DEAD_LETTER_HEADERS.group || name === DEAD_LETTER_HEADERS.topic
  return hasName && value !== null ? renamed.get(value.toString()) : undefined
}
