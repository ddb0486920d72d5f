import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clearField, create, fromBinary, toBinary } from '@bufbuild/protobuf'
import {
  type FieldDescriptorProto,
  FieldDescriptorProtoSchema,
  FieldOptionsSchema,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
} from '@bufbuild/protobuf/wkt'
import { Type } from '../../../../src/shared/schemas/protobuf/descriptors.ts'
import { declarationsOf } from '../../../../src/shared/schemas/protobuf/link.ts'
import type { ProtobufSchema } from '../../../../src/shared/schemas/protobuf/protobuf-schema.ts'
import { parsed } from './parsed.ts'

const IMPORTS = { 'money.proto': 'package acme.bank; message Money {}' }
const ORDER = proto(`
  package acme.shop;
  import "money.proto";
  message Order {
    optional Line line = 1;
    optional State state = 2 [default = PAID];
    optional bank.Money sum = 3;
    map<string, Line> lines = 4;
    optional group Note = 5 { optional Order about = 1; }
    oneof source { Order parent = 6; }
    enum State { NEW = 0; PAID = 1; }
    extensions 100 to 200;
  }
  message Line {}
  extend Order { optional Line gift = 100; }
  service Orders { rpc Add(Line) returns (Order); }`)

function proto(text: string): ProtobufSchema {
  return parsed('PROTOBUF', text, IMPORTS) as ProtobufSchema
}

function rewritten(schema: ProtobufSchema, change: (file: FileDescriptorProto) => void): ProtobufSchema {
  const file = fromBinary(FileDescriptorProtoSchema, Buffer.from(schema.serialized, 'base64'))
  change(file)
  return proto(Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString('base64'))
}

function fieldsOf(file: FileDescriptorProto): FieldDescriptorProto[] {
  return [...declarationsOf(file)].flatMap(({ holder }) =>
    holder.$typeName === 'google.protobuf.FieldDescriptorProto' ? [holder] : [],
  )
}

function shorten(file: FileDescriptorProto, prefix: RegExp): void {
  for (const field of fieldsOf(file))
    for (const key of ['typeName', 'extendee'] as const)
      if (field[key] !== '') field[key] = field[key].replace(prefix, '')
  for (const method of file.service.flatMap(service => service.method))
    for (const key of ['inputType', 'outputType'] as const) method[key] = method[key].replace(prefix, '')
}

/** Leaves out all that follows from the rest. */
function strip(file: FileDescriptorProto): void {
  const { type, jsonName } = FieldDescriptorProtoSchema.field
  for (const field of fieldsOf(file)) {
    clearField(field, jsonName)
    if (field.type === Type.MESSAGE || field.type === Type.ENUM) clearField(field, type)
  }
}

test('a descriptor is the same schema with relative names, and without the types that follow from them', () => {
  for (const prefix of [/^$/, /^\./, /^\.acme\./, /^\.acme\.(shop\.)?/, /^\.acme\.(shop\.(Order\.)?)?/])
    for (const isStripped of [false, true]) {
      const sent = rewritten(ORDER, file => {
        shorten(file, prefix)
        if (isStripped) strip(file)
      })
      assert.equal(sent.identity(false), ORDER.identity(false), `${prefix} ${isStripped}`)
      assert.equal(sent.text(), proto(ORDER.serialized).text())
    }
})

test('a relative name in a descriptor means the innermost type', () => {
  const outer = proto('message A { optional .B b = 1; message B {} } message B {}')
  assert.match(rewritten(outer, file => shorten(file, /^\./)).text(), /optional \.A\.B b = 1;/)
})

test('a descriptor is refused if a name leads nowhere, or to another kind of type than it states', () => {
  const withLine = (change: Partial<FieldDescriptorProto>) => (): ProtobufSchema =>
    rewritten(ORDER, file => Object.assign(file.messageType[0]!.field[0]!, change))
  assert.throws(withLine({ typeName: 'Money' }), { message: /Order\.line: the type Money is unknown/ })
  assert.throws(withLine({ typeName: 'State' }), {
    message: /Order\.line: its type is MESSAGE; expected ENUM/,
  })
  assert.throws(withLine({ type: Type.ENUM }), { message: /Order\.line: its type is ENUM; expected MESSAGE/ })
})

test('options that a parser has left uninterpreted count as those of a file', () => {
  const named = (namePart: string, isExtension = false) => [{ namePart, isExtension }]
  const uninterpretedOption = [
    { name: named('deprecated'), identifierValue: 'true' },
    { name: named('rank', true), negativeIntValue: -3n },
    { name: named('note', true), stringValue: Buffer.from('a "b"') },
    { name: named('confluent.field_meta', true), aggregateValue: 'tags: "PII"' },
  ]
  const file = (options: string): ProtobufSchema =>
    proto(`import "google/protobuf/descriptor.proto"; message A { optional int32 a = 1 ${options}; }
      extend google.protobuf.FieldOptions { optional int32 rank = 5000; optional string note = 5001; }`)
  const sent = rewritten(file(''), ({ messageType }) => {
    messageType[0]!.field[0]!.options = create(FieldOptionsSchema, { uninterpretedOption })
  })
  const written = file(
    `[deprecated = true, (rank) = -3, (note) = 'a "b"', (confluent.field_meta) = { tags: "PII" }]`,
  )
  assert.equal(sent.identity(false), written.identity(false))
})

test('a group whose type stands elsewhere is a flaw, since no file can say that', () => {
  assert.deepEqual(proto(ORDER.serialized).flaws(), [])
  const sent = rewritten(ORDER, file => Object.assign(file.messageType[0]!.field[0]!, { type: Type.GROUP }))
  assert.match(sent.flaws().join(), /Order\.line is a group/)
})
