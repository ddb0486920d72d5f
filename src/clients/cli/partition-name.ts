import { InvalidArgumentError } from 'commander'
import type { TopicPartition } from '../../shared/base/topic-partition.ts'

/** `orders-3`: partition 3 of topic orders. Topic names may hold dashes; the number after the last one is the partition. */
export function partitionName(text: string): TopicPartition {
  const match = /^(.+)-(\d{1,9})$/.exec(text.trim())
  if (match === null)
    throw new InvalidArgumentError(
      `${JSON.stringify(text)} is not a partition; topic and number are expected, as orders-3.`,
    )
  return { topic: match[1]!, partition: Number(match[2]) }
}

/** Collects several names, as they come one by one from a command line. */
export function partitionNames(text: string, before: readonly TopicPartition[] = []): TopicPartition[] {
  return [...before, partitionName(text)]
}

/** `101,102,103` */
export function brokerList(text: string): number[] {
  if (!/^\s*\d{1,10}(\s*,\s*\d{1,10})*\s*$/.test(text))
    throw new InvalidArgumentError(
      `${JSON.stringify(text)} is not a list of brokers; 101,102,103 is expected.`,
    )
  return text.split(',').map(Number)
}
