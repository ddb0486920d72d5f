import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { fromBinary, toJson } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { Ajv } from 'ajv'
import { DmqError } from 'dmq-wire/base/errors'
import { parseSchema } from '../../src/shared/schemas/parse-schema.ts'
import { builtIn } from '../../src/shared/schemas/protobuf/built-in.ts'
import { ProtobufSchema } from '../../src/shared/schemas/protobuf/protobuf-schema.ts'
import type { SchemaType } from '../../src/shared/schemas/schema.ts'
import { Chance } from '../harness/chance.ts'
import { ForeignClient } from '../harness/foreign-client.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { AVRO_REFEREE, PROTOC, type SchemaProgram } from '../harness/schema-clients.ts'
import { evolvedAvro, randomAvro } from './random-avro.ts'
import { evolvedJsonSchema, randomJsonSchema, randomValue } from './random-json.ts'
import { PROTO_IMPORTS, randomProto } from './random-proto.ts'

/** SEED=n begins elsewhere, and SEEDS=n tries more. */
const FIRST = Number(process.env.SEED ?? 1)
const SEEDS = Array.from({ length: Number(process.env.SEEDS ?? 500) }, (_, i) => FIRST + i)
const SIDES = { reader: 'the reader', writer: 'the writer' }
const IMPORTS = Object.entries(PROTO_IMPORTS).map(([name, text]) => ({ name, text }))

function started(context: TestContext, program: SchemaProgram): ForeignClient {
  const referee = new ForeignClient(program, '')
  context.after(() => referee.kill())
  return referee
}

const parsed = (type: SchemaType, text: string) => parseSchema({ type, text, imports: [] })

function orNull<T>(work: () => T): T | null {
  try {
    return work()
  } catch (error) {
    if (error instanceof DmqError) return null
    throw error
  }
}

test('Avro: schemas are printed and judged as by Java', unlessInstalled(AVRO_REFEREE), async context => {
  const java = started(context, AVRO_REFEREE)
  const verdicts = { true: 0, false: 0 }
  for (const seed of SEEDS) {
    const chance = new Chance(seed)
    const json = randomAvro(chance)
    const texts = [json, evolvedAvro(chance, json)].map(one => JSON.stringify(one))
    const about = `seed ${seed}: ${texts.join('\n')}`
    for (const schema of texts)
      assert.equal(
        orNull(() => parsed('AVRO', schema).text(false)),
        await java.call('print', { schema }).catch(() => null),
        about,
      )
    if (orNull(() => parsed('AVRO', texts[1]!)) === null) continue

    for (const [schema, writer] of [texts, texts.toReversed()] as [string, string][]) {
      const faults = parsed('AVRO', schema).incompatibilities(parsed('AVRO', writer), SIDES)
      assert.equal(faults.length === 0, await java.call('reads', { schema, writer }), `${faults} ${about}`)
      verdicts[`${faults.length === 0}`]++
    }
  }
  assert.ok(Math.min(verdicts.true, verdicts.false) > SEEDS.length / 4, JSON.stringify(verdicts))
})

test(
  'Avro: what Java writes is decoded, and Java reads what is encoded',
  unlessInstalled(AVRO_REFEREE),
  async context => {
    const java = started(context, AVRO_REFEREE)
    for (const seed of SEEDS) {
      const schema = JSON.stringify(randomAvro(new Chance(seed)))
      const bytes = await java.call('draw', { schema, seed })
      const expected = await java.call('read', { schema, bytes })
      const json = parsed('AVRO', schema).decode(Buffer.from(bytes, 'base64'))
      assert.deepEqual(JSON.parse(json), expected, `seed ${seed}: ${schema}`)

      const ours = Buffer.from(parsed('AVRO', schema).encode(json)).toString('base64')
      assert.deepEqual(await java.call('read', { schema, bytes: ours }), expected, `seed ${seed}: ${schema}`)
    }
  },
)

/** Custom options are bytes in a descriptor, whose order may differ. Printed, they are comparable. */
function described(base64: string | null): unknown {
  if (base64 === null) return null
  const file = fromBinary(FileDescriptorProtoSchema, Buffer.from(base64, 'base64'))
  return [
    toJson(FileDescriptorProtoSchema, file),
    new ProtobufSchema({ type: 'PROTOBUF', text: base64, imports: IMPORTS }).text(),
  ]
}

test(
  'Protobuf: a file has the descriptor of protoc, and so has its printed form',
  unlessInstalled(PROTOC),
  async context => {
    const protoc = started(context, PROTOC)
    let refused = 0
    for (const seed of SEEDS) {
      const text = randomProto(new Chance(seed))
      const theirs = await protoc.call('compile', { text, imports: PROTO_IMPORTS })
      const read = orNull(() => new ProtobufSchema({ type: 'PROTOBUF', text, imports: IMPORTS }))
      // The registry takes no new schema with a flaw.
      const ours = read?.flaws().length === 0 ? read : null
      assert.deepEqual(described(ours?.serialized ?? null), described(theirs), `seed ${seed}: ${text}`)
      if (ours === null) {
        refused++
        continue
      }
      const sent = new ProtobufSchema({ type: 'PROTOBUF', text: theirs, imports: IMPORTS })
      assert.equal(sent.identity(false), ours.identity(false), `seed ${seed}: ${text}`)
      const again = await protoc.call('compile', { text: sent.text(), imports: PROTO_IMPORTS })
      assert.deepEqual(described(again), described(theirs), `seed ${seed}: ${sent.text()}`)
    }
    assert.ok(refused > 0 && refused < SEEDS.length / 2, `${refused} are refused`)
  },
)

test(
  'Protobuf: the built-in files have the types that clients have',
  unlessInstalled(PROTOC),
  async context => {
    const protoc = started(context, PROTOC)
    const google =
      'calendar_period color date datetime dayofweek decimal expr fraction interval latlng localized_text money month phone_number postal_address quaternion timeofday'
    const names = [
      ...google.split(' ').map(name => `google/type/${name}`),
      'confluent/meta',
      'confluent/type/decimal',
      'confluent/type/variant',
    ]
    const typesOf = (text: string): unknown => {
      const { serialized } = new ProtobufSchema({ type: 'PROTOBUF', text, imports: [] })
      const { options, ...file } = toJson(
        FileDescriptorProtoSchema,
        fromBinary(FileDescriptorProtoSchema, Buffer.from(serialized, 'base64')),
      ) as any
      return file
    }
    for (const name of names) {
      const module = `${name.replaceAll('/', '.').replace(/^confluent/, 'confluent_kafka.schema_registry.confluent')}_pb2`
      assert.deepEqual(
        typesOf(builtIn(`${name}.proto`) as string),
        typesOf(await protoc.call('shipped', { module })),
        name,
      )
    }
  },
)

test('JSON Schema: by Ajv, a compatible reader takes every value that the writer takes', () => {
  const values = Array.from({ length: 1_500 }, (_, seed) => randomValue(new Chance(seed)))
  const found = { compatible: 0, refuted: 0, doubted: 0 }
  for (const seed of SEEDS.flatMap(seed => [3 * seed, 3 * seed + 1, 3 * seed + 2])) {
    const chance = new Chance(seed)
    const first = randomJsonSchema(chance)
    const pair = [first, evolvedJsonSchema(chance, first)].map(json => {
      // Without allErrors, Ajv lets [] pass `contains` if the schema has a list of `items` too.
      const fits = new Ajv({ strict: false, validateSchema: false, meta: false, allErrors: true }).compile(
        json,
      )
      return { text: JSON.stringify(json), takes: values.map(value => fits(value)) }
    })
    for (const [reader, writer] of [pair, pair.toReversed()] as [(typeof pair)[0], (typeof pair)[0]][]) {
      const faults = parsed('JSON', reader.text).incompatibilities(parsed('JSON', writer.text), SIDES)
      const lost = values.findIndex((_, i) => writer.takes[i] && !reader.takes[i])
      if (faults.length === 0)
        assert.equal(
          lost,
          -1,
          `seed ${seed}: ${reader.text} refuses ${JSON.stringify(values[lost])} of ${writer.text}`,
        )
      found[faults.length === 0 ? 'compatible' : lost >= 0 ? 'refuted' : 'doubted']++
    }
  }
  // A check that refused everything would be sound too.
  assert.ok(found.compatible > 5 * found.doubted && found.refuted > found.doubted, JSON.stringify(found))
})
