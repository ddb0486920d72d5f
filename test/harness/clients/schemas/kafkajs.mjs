// @kafkajs/confluent-schema-registry, behind the protocol of `foreign-client.ts`. A `shape` is one of `test/schemas/shop.ts`.
import { requireClient } from '../../schema-clients.ts'
import { serve } from '../json-lines.ts'

const { SchemaRegistry } = requireClient('@kafkajs/confluent-schema-registry')
const registry = new SchemaRegistry({ host: process.argv[2] })

await serve({
  async write({ shape: { type, text, reference }, topic, value }) {
    const { name } = reference
    await registry.register({ type, schema: reference.text }, { subject: name })
    const references = [{ name, subject: name, version: 1 }]
    const { id } = await registry.register({ type, schema: text, references }, { subject: `${topic}-value` })
    return { bytes: (await registry.encode(id, value)).toString('base64'), headers: {} }
  },

  read: ({ bytes }) => registry.decode(Buffer.from(bytes, 'base64')),
})
