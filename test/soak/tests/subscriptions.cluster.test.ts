import { test } from 'node:test'
import { avroOf, registerUploads } from '../../harness/avro-events.ts'
import { assertOneJobForEachEvent } from '../subscriptions.ts'

test('through losses of power, added partitions, a replay and a restore, each committed event is one job of each queue', () =>
  assertOneJobForEachEvent(async url => {
    const schemaId = await registerUploads(url, 'uploads')
    return event => avroOf(schemaId, event)
  }))
