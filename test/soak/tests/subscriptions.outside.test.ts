import { test } from 'node:test'
import { registerUploads } from '../../harness/avro-events.ts'
import { unlessInstalled } from '../../harness/installed.ts'
import { NODE_SERIALIZERS, requireClient } from '../../harness/schema-clients.ts'
import { assertOneJobForEachEvent } from '../subscriptions.ts'

test(
  "each committed event of Confluent's Avro serializer is one job of each queue",
  unlessInstalled(NODE_SERIALIZERS),
  () =>
    assertOneJobForEachEvent(async url => {
      const { AvroSerializer, SchemaRegistryClient, SerdeType } = requireClient(
        '@confluentinc/schemaregistry',
      )
      await registerUploads(url, 'uploads')
      const client = new SchemaRegistryClient({ baseURLs: [url] })
      const serializer = new AvroSerializer(client, SerdeType.VALUE, { useLatestVersion: true })
      return event => serializer.serialize('uploads', event)
    }),
)
