import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import type { Api } from '../../../../../src/shared/protocol/kafka/apis/api.ts'
import { apiVersions } from '../../../../../src/shared/protocol/kafka/apis/api-versions.ts'
import { metadata } from '../../../../../src/shared/protocol/kafka/apis/metadata.ts'
import { MalformedMessage, WireReader } from '../../../../../src/shared/protocol/kafka/wire-reader.ts'
import { WireWriter } from '../../../../../src/shared/protocol/kafka/wire-writer.ts'
import { Chance } from '../../../../harness/chance.ts'

const folder = join(import.meta.dirname, '../../../../../src/shared/protocol/kafka/apis')
const APIS: Api[] = []
for (const name of readdirSync(folder).filter(name => name !== 'api.ts'))
  for (const value of Object.values(await import(join(folder, name))) as Partial<Api>[])
    if (value.versions !== undefined && value.request !== undefined) APIS.push(value as Api)

type Codec = ReturnType<Api['request']>

function written(codec: Codec, value: object): Buffer {
  const writer = new WireWriter()
  codec.write(writer, value as never)
  const bytes = Buffer.concat(writer.finish())
  assert.equal(bytes.length, writer.length)
  return bytes
}

/** Returns bytes that look like short lengths and small numbers. Many of them happen to be a valid message. */
function noise(chance: Chance, length: number): Buffer {
  const zeros = chance.pick([0.4, 0.9, 0.97])
  return Buffer.from(
    Array.from({ length }, () => (chance.happens(zeros) ? 0 : chance.pick([1, 1, 1, 2, 2, 3, 0x61]))),
  )
}

/** Returns null if the bytes are no message. Any other error is a bug. */
function readOrNull(codec: Codec, bytes: Buffer): object | null {
  try {
    return codec.read(new WireReader(bytes))
  } catch (error) {
    assert.ok(error instanceof MalformedMessage, `${error}`)
    return null
  }
}

describe('messages of every API, in every version', () => {
  for (const { name, versions, request, response } of APIS) {
    test(`${name}: what is read can be written, and read again, and what is cut off is refused`, () => {
      const chance = new Chance(1)
      for (let version = versions.min; version <= versions.max; version++) {
        for (const codec of [request(version), response(version)]) {
          let count = 0
          for (let i = 0; i < 30_000 && count < 12; i++) {
            const value = readOrNull(codec, noise(chance, 400))
            if (value === null) continue
            count += 1
            const bytes = written(codec, value)
            const reader = new WireReader(bytes)
            assert.deepEqual(codec.read(reader), value, `version ${version}`)
            assert.equal(reader.remaining, 0, `version ${version}`)
            for (let length = 0; length < bytes.length; length += 1 + (length >> 3))
              assert.equal(
                readOrNull(codec, bytes.subarray(0, length)),
                null,
                `version ${version}, ${length} bytes`,
              )
          }
          assert.ok(count >= 10, `version ${version}: ${count} messages`)
        }
      }
    })
  }
})

test('a list or a length that is longer than what was sent reserves no room', () => {
  for (const huge of ['7fffffff', 'ffffff0f', 'ffffffffffffff'])
    for (const { request, versions } of APIS)
      for (let version = versions.min; version <= versions.max; version++)
        for (let at = 0; at < 30; at++)
          readOrNull(request(version), Buffer.concat([Buffer.alloc(at, 1), Buffer.from(huge, 'hex')]))
})

test('bytes are those of Kafka', () => {
  const request = metadata.request(1).read(new WireReader(Buffer.from('00000001000568656c6c6f', 'hex')))
  assert.deepEqual(
    request.topics!.map(({ name }) => name),
    ['hello'],
  )
  assert.equal(metadata.request(1).read(new WireReader(Buffer.from('ffffffff', 'hex'))).topics, null)
  const flexible = Buffer.from('02' + '0669' + '6d616765' + '00' + '01' + '00' + '00' + '00', 'hex')
  assert.equal(metadata.request(9).read(new WireReader(flexible)).topics![0]!.name, 'image')
  const versions = apiVersions.response(0)
  const answer = { errorCode: 35, apiKeys: [{ apiKey: 18, minVersion: 0, maxVersion: 4 }] }
  assert.equal(written(versions as unknown as Codec, answer).toString('hex'), '002300000001001200000004')
})
