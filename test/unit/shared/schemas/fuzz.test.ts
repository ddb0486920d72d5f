import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DmqError } from 'dmq-wire/base/errors'
import { Formats } from '../../../../src/shared/schemas/formats.ts'
import type { SchemaSource } from '../../../../src/shared/schemas/schema.ts'
import { Chance } from '../../../harness/chance.ts'
import { randomAvro } from '../../../schemas/random-avro.ts'
import { randomJsonSchema, randomValue } from '../../../schemas/random-json.ts'
import { PROTO_IMPORTS, randomProto } from '../../../schemas/random-proto.ts'

/** SEED=n begins elsewhere, and SEEDS=n tries more. */
const FIRST = Number(process.env.SEED ?? 1)
const SEEDS = Number(process.env.SEEDS ?? 150)
const PIECES = [
  'null',
  '[]',
  '{}',
  '-1',
  '1e999',
  '"__proto__"',
  '"constructor"',
  '"#"',
  '"%"',
  '"("',
  'true',
  '""',
  '.',
  ';',
  '{',
  '}',
  'max',
  '0',
  'group',
]
const IMPORTS = Object.entries(PROTO_IMPORTS).map(([name, text]) => ({ name, text }))

const formats = new Formats()

/** Replaces a token by another one of the text, or by an odd one. So much of it still parses. */
function mutated(chance: Chance, text: string): string {
  const tokens = text.match(/"(?:[^"\\]|\\.)*"|\w+|./gs)!
  const words = [...tokens.keys()].filter(i => /^["\w]/.test(tokens[i]!))
  tokens[chance.happens(0.8) ? chance.pick(words) : chance.between(0, tokens.length - 1)] = chance.pick(
    chance.happens(0.5) ? PIECES : tokens,
  )
  return tokens.join('')
}

function withOtherByte(chance: Chance, base64: string): string {
  const bytes = Buffer.from(base64, 'base64')
  bytes[chance.between(0, bytes.length - 1)] = chance.between(0, chance.pick([20, 255]))
  return bytes.toString('base64')
}

/** Null: it is refused in words. Any other error is a bug. */
function orRefused<T>(about: string, work: () => T): T | null {
  try {
    return work()
  } catch (error) {
    assert.ok(error instanceof DmqError, `${(error as Error).stack}\n${about}`)
    return null
  }
}

const SOURCES: Record<string, (chance: Chance) => SchemaSource> = {
  Avro: chance => ({ type: 'AVRO', text: JSON.stringify(randomAvro(chance)), imports: [] }),
  'JSON Schema': chance => ({ type: 'JSON', text: JSON.stringify(randomJsonSchema(chance)), imports: [] }),
  Protobuf: chance => ({ type: 'PROTOBUF', text: randomProto(chance), imports: IMPORTS }),
}

for (const [name, sourceOf] of Object.entries(SOURCES))
  test(`${name}: damaged schemas and random records are taken, or refused in words`, () => {
    let taken = 0
    for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
      const chance = new Chance(seed)
      const sound = sourceOf(chance)
      const descriptor =
        sound.type === 'PROTOBUF' && chance.happens(0.4)
          ? orRefused('', () => formats.serialized(sound))
          : null
      const source = {
        ...sound,
        text: descriptor === null ? mutated(chance, sound.text) : withOtherByte(chance, descriptor),
      }
      const about = `seed ${seed}: ${source.text}`
      const spellings = orRefused(about, () => formats.spellings(source))
      if (spellings !== null) {
        taken++
        assert.deepEqual(
          formats.spellings({ ...source, text: spellings.text.plain }).identity,
          spellings.identity,
          about,
        )
        assert.deepEqual(formats.outlines([source]), [spellings.outline], about)
        assert.deepEqual(
          formats.incompatibilities(source, source, { reader: 'it', writer: 'itself' }),
          [],
          about,
        )
      }

      const usable = spellings === null ? sound : source
      const payloads = Array.from({ length: 15 }, () =>
        Uint8Array.from({ length: chance.between(0, 12) }, () =>
          chance.between(0, chance.pick([2, 18, 255])),
        ),
      )
      orRefused(about, () => {
        for (const [reader, writer] of [
          [usable, sound],
          [sound, usable],
        ])
          formats.incompatibilities(reader!, writer!, { reader: 'a', writer: 'b' })
        const decoded = formats
          .decode(usable, payloads)
          .flatMap(outcome => ('value' in outcome ? outcome.value.json : []))
        for (const json of decoded) JSON.parse(json)
        formats.encode(usable, [...decoded, ...payloads.map(() => JSON.stringify(randomValue(chance)))])
      })
    }
    assert.ok(taken > SEEDS / 20 && taken < SEEDS, `${taken} are taken`)
  })
