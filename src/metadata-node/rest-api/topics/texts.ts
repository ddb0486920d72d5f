import { DmqError } from 'dmq-wire/base/errors'
import { withList } from 'dmq-wire/base/json-text'
import { onTopic } from 'dmq-wire/security/acl'
import type { Image } from '../../../shared/metadata/image.ts'
import { PinnedImage } from '../../../shared/metadata/pinned-image.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { describeTopicRow, renderPartition } from '../../../shared/protocol/rest/metadata-json.ts'
import { visibleTopicRow } from '../../../shared/rest/rights/visible.ts'
import type { Access } from '../../../shared/security/access.ts'
import { progressOf } from '../../controller/moves/replica-moves.ts'

/** JSON texts that grow with the cluster, made part by part from the metadata as it was when the first part was asked for. */

/** `head`, and the topics that the caller may describe, with their partitions, by name. */
export function* topicsText(access: Access, image: Image, head: object): Generator<string> {
  const topics = image.captureTopics()
  const pinned = new PinnedImage(image)
  try {
    yield* withList(head, 'topics', textsOf(access, pinned, topics))
  } finally {
    pinned.release()
  }
}

function* textsOf(access: Access, pinned: PinnedImage, topics: Iterable<Topic>): Generator<Iterable<string>> {
  for (const topic of topics)
    if (access.sees(onTopic('DESCRIBE', topic.name)))
      yield withList(
        visibleTopicRow(access, describeTopicRow(pinned, topic)),
        'partitions',
        partitionTexts(pinned, topic),
      )
}

/** A topic with its partitions. Throws UNKNOWN_TOPIC with its first part. */
export function* topicText(
  access: Access,
  image: Image,
  name: string,
  notes: readonly string[] = [],
): Generator<string> {
  const topic = image.topic(name)
  if (topic === undefined) throw unknownTopic(name)
  const pinned = new PinnedImage(image)
  try {
    const head = {
      ...visibleTopicRow(access, describeTopicRow(image, topic)),
      ...(notes.length === 0 ? {} : { notes }),
    }
    yield* withList(head, 'partitions', partitionTexts(pinned, topic))
  } finally {
    pinned.release()
  }
}

function* partitionTexts(pinned: PinnedImage, { rows }: Topic): Generator<[string]> {
  for (const row of rows) yield [JSON.stringify(renderPartition(pinned, pinned.partition(row)))]
}

/** Moves under way, and those that wait, by topic and partition. */
export function* movesText(image: Image): Generator<string> {
  const rows = new Set(Array.from(image.moves, ([row]) => row))
  const numbers = new Set(Array.from(rows, row => image.topicNumber(row)))
  const topics = Array.from(numbers, number => image.topicOfNumber(number)!).sort(byName)
  const pinned = new PinnedImage(image)
  try {
    yield* withList({}, 'reassignments', moveTexts(image, pinned, topics, rows))
  } finally {
    pinned.release()
  }
}

function* moveTexts(
  image: Image,
  pinned: PinnedImage,
  topics: readonly Topic[],
  rows: ReadonlySet<number>,
): Generator<[string]> {
  for (const topic of topics)
    for (const row of topic.rows)
      if (rows.has(row))
        yield [JSON.stringify(progressOf(image, { topic, partition: pinned.partition(row) }))]
}

function byName(a: Topic, b: Topic): number {
  return a.name < b.name ? -1 : 1
}

export function unknownTopic(name: string): DmqError {
  return new DmqError('UNKNOWN_TOPIC', `topic ${JSON.stringify(name.slice(0, 300))} does not exist`)
}
