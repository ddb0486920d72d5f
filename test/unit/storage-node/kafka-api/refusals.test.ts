import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AnyApi } from '../../../../src/shared/protocol/kafka/apis/api.ts'
import { listOffsets } from '../../../../src/shared/protocol/kafka/apis/list-offsets.ts'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { type Fields, struct } from '../../../../src/shared/protocol/kafka/fields.ts'
import {
  encodeRequest,
  encodeResponse,
  LENGTH_BYTES,
  readRequest,
  readRequestHeader,
  readResponse,
} from '../../../../src/shared/protocol/kafka/headers.ts'
import { WireReader } from '../../../../src/shared/protocol/kafka/wire-reader.ts'
import { LISTED_APIS } from '../../../../src/storage-node/kafka-api/kafka-api.ts'

const ERROR = { errorCode: KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER, errorMessage: 'not here' }
/** These versions have no field for an error that is not about one folder. Kafka refuses them with an empty list, too. */
const WITHOUT_ERROR = ['DescribeLogDirs 1', 'DescribeLogDirs 2']

/** Returns a value with one entry in each list. */
function oneOfEverything({ initial, parts: { item, fields } }: Fields[string]): unknown {
  if (item !== undefined) return [oneOfEverything(item)]
  if (fields === undefined) return initial
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, oneOfEverything(field)]))
}

/** Returns what a client reads when such a request is refused. */
function refusalOf(api: AnyApi, version: number): object {
  const reader = new WireReader(
    encodeRequest(api, version, oneOfEverything(struct(api.requestFields)) as object),
  )
  readRequestHeader(reader)
  const refusal = api.refuse(readRequest(reader, api, version), ERROR, version)
  const bytes = Buffer.concat(encodeResponse(api, version, refusal, 1) as Buffer[])
  return readResponse(new WireReader(bytes, LENGTH_BYTES), api, version)
}

test('refusals: each API has one that carries the error in each version', () => {
  const without: string[] = []
  for (const api of LISTED_APIS)
    for (let version = api.versions.min; version <= api.versions.max; version++)
      if (!new RegExp(`"errorCode":${ERROR.errorCode}\\b`).test(JSON.stringify(refusalOf(api, version))))
        without.push(`${api.name} ${version}`)
  assert.deepEqual(without, WITHOUT_ERROR)
})

test('refusals: have every field of the response, and none of the request', () => {
  const partitions = [{ partitionIndex: 3, currentLeaderEpoch: 5, timestamp: 1_000 }]
  const request = { replicaId: -1, isolationLevel: 0, timeoutMs: 0, topics: [{ name: 't', partitions }] }
  const refused = {
    partitionIndex: 3,
    errorCode: ERROR.errorCode,
    timestamp: -1,
    offset: -1,
    leaderEpoch: -1,
  }
  assert.deepEqual(listOffsets.refuse(request, ERROR, 7), {
    throttleTimeMs: 0,
    topics: [{ name: 't', partitions: [refused] }],
  })
})
