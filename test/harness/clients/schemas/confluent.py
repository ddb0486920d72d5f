"""The serializers of confluent-kafka, behind the protocol of `foreign-client.ts`. A `shape` is one of `test/schemas/shop.ts`."""
import base64
import os
import sys

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pool, json_format, message_factory

sys.path.insert(0, os.path.dirname(os.path.dirname(__file__)))
from json_lines import serve

client = SchemaRegistryClient({"url": sys.argv[1]})


def message_class(shape):
    pool = descriptor_pool.Default()
    for descriptor in shape["descriptors"]:
        pool.AddSerializedFile(base64.b64decode(descriptor))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(shape["message"]))


def write(shape, topic, value, inHeader=False):
    context = SerializationContext(topic, MessageField.VALUE, [])
    conf = {"schema.id.serializer": header_schema_id_serializer} if inHeader else {}
    if shape["type"] == "PROTOBUF":
        kind = message_class(shape)
        data = ProtobufSerializer(kind, client, conf)(json_format.ParseDict(value, kind()), context)
    else:
        name = shape["reference"]["name"]
        referenced = Schema(shape["reference"]["text"], shape["type"])
        client.register_schema(name, referenced)
        version = client.lookup_schema(name, referenced).version
        schema = Schema(shape["text"], shape["type"], [SchemaReference(name, name, version)])
        serializer = AvroSerializer(client, schema, conf=conf) if shape["type"] == "AVRO" else JSONSerializer(schema, client, conf=conf)
        data = serializer(value, context)
    headers = {name: base64.b64encode(value).decode() for name, value in context.headers}
    return {"bytes": base64.b64encode(data).decode(), "headers": headers}


def read(shape, topic, bytes, headers):
    context = SerializationContext(topic, MessageField.VALUE, [(name, base64.b64decode(value)) for name, value in headers.items()])
    data = base64.b64decode(bytes)
    if shape["type"] == "PROTOBUF":
        message = ProtobufDeserializer(message_class(shape), {}, client)(data, context)
        return json_format.MessageToDict(message, preserving_proto_field_name=True)
    return (AvroDeserializer(client) if shape["type"] == "AVRO" else JSONDeserializer(None, schema_registry_client=client))(data, context)


serve({"write": write, "read": read})
