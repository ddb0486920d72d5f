// Reads topics, schemas and the offsets of groups for the queues that subscribe to them, in the name of the cluster.

import { DmqError } from 'dmq-wire/base/errors'
import type { Topic } from '../../shared/metadata/topic.ts'
import { READ_COMMITTED, READ_UNCOMMITTED } from '../../shared/protocol/kafka/apis/fetch.ts'
import { EARLIEST, LATEST } from '../../shared/protocol/kafka/apis/list-offsets.ts'
import { offsetFetch } from '../../shared/protocol/kafka/apis/offset-fetch.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import { type SchemaId, schemaIdOf } from '../../shared/schemas/wire.ts'
import type { DecodedValue, Topics } from '../jobs/subscription/topics.ts'
import type { LeaderClient } from '../kafka-api/leader-client.ts'
import type { Registry } from '../registry/registry.ts'
import { decoderOf } from './record-decoder.ts'
import { offsetsOf, recordsAt } from './records-from.ts'
import { recordsToShow } from './topic-record.ts'

/** A broker takes compressed batches that it does not open. A queue opens one at a time, so it can afford more than readers over REST. */
const OPEN_BYTES_MAX = 256 * 1024 * 1024
const REGISTRY_MS = 1_000
const OFFSET_FETCH_VERSION = 7

export function subscribedTopics(clientOf: () => LeaderClient, registry: Registry): Topics {
  async function offsetsAt(
    { name, rows }: Topic,
    timestamp: number,
    level = READ_UNCOMMITTED,
  ): Promise<number[]> {
    const partitions = [...rows.keys()]
    const offsets = await offsetsOf(clientOf(), name, partitions, timestamp, level)
    return partitions.map(partition => offsets.get(partition)!)
  }

  const hasSubject = (topic: string): boolean => registry.known.versions(`${topic}-value`, true).length > 0

  /** Any bytes may fit the schema of another topic by chance, and would be changed. A subject with the name of a record belongs to no topic. */
  function mayBeOf(topic: string, id: SchemaId): boolean {
    return [...registry.known.withId(id)].some(
      ({ subject }) => hasSubject(topic) || !/-(key|value)$/.test(subject),
    )
  }

  return {
    open: (batch, partition) => recordsToShow(batch, partition, OPEN_BYTES_MAX),

    async decode(topic, events, paths) {
      const ids = events.map(event => (event.value === null ? null : schemaIdOf(event, 'value')))
      // No schema has an id below 1, and small numbers of eight bytes begin like that.
      const named = events.filter((_, i) => typeof ids[i] === 'string' || Number(ids[i]) > 0)
      if (named.length === 0) return events.map(() => null)
      if (named.some(event => !mayBeOf(topic, schemaIdOf(event, 'value')!)))
        await registry.current(REGISTRY_MS)
      const decode = decoderOf(registry, () => true, topic, paths, 'known')
      const records = await decode(named.map(event => ({ ...event, key: null })))
      const failed = (fault: string): DecodedValue => ({ fault, hasSubject: hasSubject(topic) })
      const decoded = new Map(
        records.map(({ decoded, quantities }, i): [unknown, DecodedValue] => {
          const value = decoded!.value!
          if (!('json' in value)) return [named[i], failed(value.error)]
          if (mayBeOf(topic, value.id)) return [named[i], { json: value.json, quantities }]
          return [
            named[i],
            failed(`schema ${value.id} is of other topics. Register it as ${topic}-value too`),
          ]
        }),
      )
      return events.map(event => decoded.get(event) ?? null)
    },

    async offsetsAt(topic, place) {
      if (place === 'start') return offsetsAt(topic, EARLIEST)
      // Asked first, so that a record which comes in between is not passed.
      const ends = await offsetsAt(topic, LATEST, place === 'committed' ? READ_COMMITTED : READ_UNCOMMITTED)
      if (typeof place === 'string') return ends
      return (await offsetsAt(topic, place)).map((offset, i) => (offset < 0 ? ends[i]! : offset))
    },

    async timesOf({ name, rows }) {
      const client = clientOf()
      const { image } = client.broker.clusterView
      const created = Array.from(rows, row => image.partition(row).createdAt)
      const found = await recordsAt(client, name, [...rows.keys()], 0)
      return created.map((createdAt, i) => {
        const { offset, timestamp } = found.get(i)!
        return { createdAt, firstTime: offset < 0 ? null : timestamp }
      })
    },

    async committedBy(groupId, { name, rows }) {
      const client = clientOf()
      const coordinator = client.broker.peerClient.coordinatorOf(groupId)
      const request = {
        groupId,
        topics: [{ name, partitionIndexes: [...rows.keys()] }],
        groups: [],
        requireStable: true,
      }
      const response =
        typeof coordinator === 'number'
          ? await client.ask(coordinator, offsetFetch, OFFSET_FETCH_VERSION, request)
          : null
      const partitions = response?.topics[0]?.partitions ?? []
      if (
        partitions.length === rows.length &&
        partitions.every(({ errorCode }) => errorCode === KAFKA_ERRORS.NONE)
      )
        return partitions.map(({ committedOffset }) => Number(committedOffset))
      throw new DmqError(
        'COORDINATOR_NOT_AVAILABLE',
        `the offsets of the consumer group ${groupId} are not known now`,
      )
    },
  }
}
