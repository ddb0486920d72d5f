// The serializers of @confluentinc/schemaregistry, behind the protocol of `foreign-client.ts`. A `shape` is one of `test/schemas/shop.ts`.
import { requireClient } from '../../schema-clients.ts'
import { serve } from '../json-lines.ts'

const serdes = requireClient('@confluentinc/schemaregistry')
const protobuf = requireClient('@bufbuild/protobuf')
const { FileDescriptorProtoSchema } = requireClient('@bufbuild/protobuf/wkt')

const client = new serdes.SchemaRegistryClient({ baseURLs: [process.argv[2]] })
const { VALUE } = serdes.SerdeType
const NAMES = { AVRO: 'Avro', JSON: 'Json', PROTOBUF: 'Protobuf' }

function messageType({ descriptors, message }) {
  const [imported, main] = descriptors.map(one =>
    protobuf.fromBinary(FileDescriptorProtoSchema, Buffer.from(one, 'base64')),
  )
  return protobuf.createFileRegistry(main, () => imported).getMessage(message)
}

async function serializerOf(shape, topic) {
  if (shape.type === 'PROTOBUF') {
    const serializer = new serdes.ProtobufSerializer(client, VALUE, { autoRegisterSchemas: true })
    const type = messageType(shape)
    serializer.registry.add(type)
    return value => serializer.serialize(topic, protobuf.fromJson(type, value))
  }
  const { name, text } = shape.reference
  const { version } = await client.registerFullResponse(name, { schemaType: shape.type, schema: text })
  const references = [{ name, subject: name, version }]
  await client.register(`${topic}-value`, { schemaType: shape.type, schema: shape.text, references })
  const serializer = new serdes[`${NAMES[shape.type]}Serializer`](client, VALUE, {
    useLatestVersion: true,
    validate: true,
  })
  return value => serializer.serialize(topic, value)
}

await serve({
  async write({ shape, topic, value }) {
    const serialize = await serializerOf(shape, topic)
    return { bytes: (await serialize(value)).toString('base64'), headers: {} }
  },

  async read({ shape, topic, bytes, headers }) {
    const deserializer = new serdes[`${NAMES[shape.type]}Deserializer`](client, VALUE, {})
    const given = Object.fromEntries(
      Object.entries(headers).map(([name, value]) => [name, Buffer.from(value, 'base64')]),
    )
    const value = await deserializer.deserialize(topic, Buffer.from(bytes, 'base64'), given)
    return shape.type === 'PROTOBUF' ? protobuf.toJson(messageType(shape), value) : value
  },
})
