import { type DescFile, type DescMessage, fromBinary, fromJson, toBinary } from '@bufbuild/protobuf'
import { nestedTypes, reflect } from '@bufbuild/protobuf/reflect'
import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire'
import { lineOf } from 'dmq-wire/base/errors'
import { parseExact } from '../exact-json.ts'
import { Quantities } from '../quantities.ts'
import { DEPTH_MAX, decodedLengthMax, mismatch, quoted } from '../schema.ts'
import { checkedJson } from './from-json.ts'
import type { LinkedFile } from './link.ts'
import { JsonWriter } from './to-json.ts'

// A payload begins with the positions of its message in the file, from the outside in. All are zigzag varints:
//
//   count | index ... | message          a count of 0 stands for the first message

export function decodeMessage(
  { file, registry }: LinkedFile,
  payload: Uint8Array,
  quantities = new Quantities(),
): string {
  const decode = (type: DescMessage | undefined, bytes: Uint8Array): string => {
    if (type === undefined) throw new Error('the message indexes name no message of the schema')
    const message = fromBinary(type, bytes, { recursionLimit: DEPTH_MAX })
    quantities.reset()
    const json = JSON.stringify(new JsonWriter(registry, quantities).message(reflect(type, message, false)))
    if (json.length > decodedLengthMax(payload.length)) throw new Error('as JSON it would be too long')
    return json
  }
  try {
    const reader = new BinaryReader(payload)
    const count = reader.sint32()
    if (count < 0 || count > DEPTH_MAX) throw new Error(`it claims ${count} message indexes`)
    const indexes = count === 0 ? [0] : Array.from({ length: count }, () => reader.sint32())
    return decode(messageAt(file, indexes), payload.subarray(reader.pos))
  } catch (error) {
    // The registry client of kafkajs writes no indexes.
    try {
      return decode(file.messages[0], payload)
    } catch {
      throw mismatch(lineOf(error))
    }
  }
}

export function encodeMessage({ file, registry }: LinkedFile, json: string, name?: string): Uint8Array {
  const messages = [...nestedTypes(file)].filter(type => type.kind === 'message')
  const type =
    name === undefined
      ? file.messages[0]
      : (messages.find(({ typeName }) => typeName === name) ??
        messages.find(({ typeName }) => typeName.endsWith(`.${name}`)))
  if (type === undefined)
    throw mismatch(
      `the schema has no message ${name ?? 'at all'}; it has ${quoted(messages.map(({ typeName }) => typeName))}`,
    )

  const value = checkedJson(
    type,
    parseExact(json, cause => mismatch(`it is not valid JSON: ${cause}`)),
    registry,
  )
  const indexes = indexesOf(type)
  const writer = new BinaryWriter()
  for (const number of indexes.join() === '0' ? [0] : [indexes.length, ...indexes]) writer.sint32(number)
  try {
    return writer.raw(toBinary(type, fromJson(type, value, { registry }))).finish()
  } catch (error) {
    throw mismatch(lineOf(error))
  }
}

/** Most serializers count the messages that stand for the entries of maps. Java's does not, for a schema that it got as text. */
function messageAt(file: DescFile, [first, ...inner]: readonly number[]): DescMessage | undefined {
  let type = file.messages[first!]
  for (const index of inner) {
    const counted = type?.proto.nestedType[index]
    type = type?.nestedMessages.find(({ proto }) => proto === counted) ?? type?.nestedMessages[index]
  }
  return type
}

function indexesOf({ parent, file, proto }: DescMessage): number[] {
  if (parent === undefined) return [file.proto.messageType.indexOf(proto)]
  return [...indexesOf(parent), parent.proto.nestedType.indexOf(proto)]
}
