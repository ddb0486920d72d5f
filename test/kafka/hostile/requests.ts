import { serialize } from 'node:v8'
import type { Api } from '../../../src/shared/protocol/kafka/apis/api.ts'
import {
  bool,
  bytes,
  type Fields,
  f64,
  i8,
  i16,
  i32,
  i64,
  NO_UUID,
  text,
  uuid,
} from '../../../src/shared/protocol/kafka/fields.ts'
import { writeAssignment } from '../../../src/shared/protocol/kafka/subscription.ts'
import type { Chance } from '../../harness/chance.ts'
import { lyingBatch } from './batches.ts'
import { damaged } from './frames.ts'
import { HOSTILE_FRACTIONS, HOSTILE_TEXTS, hostileNumbers, PLAUSIBLE } from './values.ts'

type Field = Fields[string]

/** Values that a node has accepted or given out together, by the names of their fields: a member with its group, a producer with its epoch. */
export type Identity = Readonly<Record<string, any>>

type Known = { readonly identity: Identity; readonly topicIds: readonly string[] }

const LONG_LIST_BYTES = 200_000
const BITS = new Map([i8, i16, i32, i64].map(({ make }, i) => [make, 8 << i]))
/** These bytes can be read as a subscription, too. */
export const ASSIGNMENT = Buffer.from(writeAssignment([{ topic: 'prey', partitions: [0, -1, 2 ** 31 - 1] }]))

/** Draws a well-formed request from the table of its fields. */
export function hostileRequest(chance: Chance, api: Api, version: number, known: Known): Identity {
  return new Drawing(chance, version, known).struct(api.requestFields, api.name)
}

class Drawing {
  readonly #chance: Chance
  readonly #version: number
  readonly #known: Known
  /** Share of hostile values. A request with few of them gets further. */
  readonly #malice: number
  #hasLongList = false

  constructor(chance: Chance, version: number, known: Known) {
    this.#chance = chance
    this.#version = version
    this.#known = known
    this.#malice = chance.pick([0.03, 0.1, 0.2, 0.6])
  }

  struct(fields: Fields, path: string): Identity {
    const { identity } = this.#known
    const drawn = Object.entries(fields)
      .filter(([, { from, to, tag }]) => this.#version >= from && this.#version <= to && tag === null)
      .map(([name, field]) => {
        const isKnown = name in identity && !this.#isHostile()
        return [name, isKnown ? identity[name] : this.#value(field, `${path}.${name}`)]
      })
    return Object.fromEntries(drawn)
  }

  #isHostile(): boolean {
    return this.#chance.happens(this.#malice)
  }

  #value(field: Field, path: string): unknown {
    const chance = this.#chance
    const { item, fields, present } = field.parts
    if (this.#version >= field.nullFrom && chance.happens(/nstanceId$/.test(path) ? 0.7 : 0.15)) return null
    if (item !== undefined) return this.#list(item, path)
    if (fields !== undefined) return this.struct(fields, path)
    if (present !== undefined) return chance.happens(0.3) ? null : this.#value(present, path)
    if (field.make === bytes.make) return this.#bytes(path)
    return chance.pick(this.#choices(field, path))
  }

  #list(item: Field, path: string): unknown[] {
    const isOftenEmpty = /(Create.*(assignments|configs)|Heartbeat\.topicPartitions)$/.test(path)
    if (isOftenEmpty && this.#chance.happens(0.6)) return []

    if (!this.#hasLongList && this.#chance.happens(0.02)) return this.#longList(item, path)

    const length = this.#chance.pick([0, 1, 1, 1, 1, 1, 2, 3])
    const items = Array.from({ length }, () => this.#value(item, path))
    return this.#isHostile() ? [...items, ...items] : items
  }

  #longList(item: Field, path: string): unknown[] {
    this.#hasLongList = true
    const one = this.#value(item, path)
    const length = Math.ceil(LONG_LIST_BYTES / serialize(one).length)
    return Array(length).fill(one)
  }

  #bytes(path: string): Buffer {
    const { producerId, producerEpoch } = this.#known.identity
    const producer = producerId === undefined ? null : { producerId, producerEpoch }
    const whole = path.endsWith('records') ? lyingBatch(this.#chance, producer) : ASSIGNMENT
    return this.#isHostile() ? damaged(this.#chance, whole) : whole
  }

  #choices({ make }: Field, path: string): readonly unknown[] {
    if (make === bool.make) return [false, false, true]
    if (make === f64.make) return HOSTILE_FRACTIONS
    // The topics that most requests name must stay.
    const topicIds = path.startsWith('DeleteTopics') ? [] : this.#known.topicIds
    if (make === uuid.make) return [NO_UUID, this.#chance.uuid(), ...topicIds, ...topicIds]

    const isText = make === text.make
    if (this.#isHostile()) return isText ? HOSTILE_TEXTS : hostileNumbers(BITS.get(make)!)
    return PLAUSIBLE.find(([end]) => end.test(path))?.[1] ?? (isText ? ['a', 'b'] : [0, 0, 1, 2])
  }
}
