import { xxh32 } from '../../../src/shared/protocol/kafka/codecs/xxh32.ts'
import { recordBytes, sealedBatch } from '../../../src/shared/protocol/kafka/records.ts'
import { produce } from '../../harness/kafka/apis.ts'
import { PACKINGS, type Pack } from '../../harness/kafka/packings.ts'
import { produceRequest, TIME } from '../../harness/kafka/requests.ts'
import type { Case } from '../play.ts'
import { readAll } from './requests.ts'

const CONTENT = { key: Buffer.from('k'), value: Buffer.from('v') }
const good = (offset: number, laterMs = 0): Buffer => recordBytes(CONTENT, offset, laterMs)
/** A record of these bytes, with the right length. Numbers are zigzag: 1 is -1, and 2 is 1. */
const raw = (...body: number[]): Buffer => Buffer.of(2 * body.length, ...body)

/** The second of two records. */
const SECOND: Readonly<Record<string, Buffer>> = {
  'a good record': good(1),
  'a record with headers': raw(0, 0, 2, 1, 1, 4, 2, 97, 1, 0, 2, 98),
  'attributes that mean nothing': raw(0x55, 0, 2, 1, 1, 0),
  'a key length below -1': raw(0, 0, 2, 5, 1, 0),
  'a number with needless bytes': raw(0, 0x80, 0x80, 0, 2, 1, 1, 0),
  'a header name that is no UTF-8': raw(0, 0, 2, 1, 1, 2, 2, 0xff, 1),
  'a time that the header leaves out': good(1, 500),
  'a wrong offset': good(0),
  'an offset beyond the batch': good(7),
  'no second record': Buffer.alloc(0),
  'a third record': Buffer.concat([good(1), good(2)]),
  'a byte behind the records': Buffer.concat([good(1), Buffer.of(0)]),
  'half a record': good(1).subarray(0, -2),
  'a length of 0': Buffer.of(0),
  'a negative length': Buffer.of(1, 0, 0, 2, 1, 1, 0),
  'a length that is too small': Buffer.of(10, 0, 0, 2, 1, 1, 0),
  'a length that is too large': raw(0, 0, 2, 1, 1, 0, 0),
  'a key longer than its record': raw(0, 0, 2, 100, 1, 0),
  'a value longer than its record': raw(0, 0, 2, 1, 100, 0),
  'a negative count of headers': raw(0, 0, 2, 1, 1, 1),
  'fewer headers than it counts': raw(0, 0, 2, 1, 1, 4, 2, 97, 1),
  'a header without a name': raw(0, 0, 2, 1, 1, 2, 1, 1),
  'a number that does not end': raw(0, 0, 0x82, 0x80, 0x80, 0x80, 0x80, 0, 1, 1, 0),
}

const flipped = (bytes: Buffer, at: number): Buffer => bytes.fill(bytes.at(at)! ^ 0x10, ...range(bytes, at))
const range = ({ length }: Buffer, at: number): [number, number] => [
  (length + at) % length,
  ((length + at) % length) + 1,
]

/** Ways in which the compressed form of two good records can be odd. */
const PACKED: Readonly<Record<string, (pack: Pack) => Buffer>> = {
  'not compressed': () => Buffer.concat([good(0), good(1)]),
  'cut in the middle': pack => pack(Buffer.concat([good(0), good(1)])).subarray(0, -12),
  'without its last byte': pack => pack(Buffer.concat([good(0), good(1)])).subarray(0, -1),
  'with a wrong last byte': pack => flipped(pack(Buffer.concat([good(0), good(1)])), -1),
  'with bytes behind it': pack =>
    Buffer.concat([pack(Buffer.concat([good(0), good(1)])), Buffer.of(1, 2, 3, 4, 5)]),
  'in two parts': pack => Buffer.concat([pack(good(0)), pack(good(1))]),
}

/** Changes the flags of an LZ4 frame. */
const withFlags = (flags: number, isSealed: boolean) => (pack: Pack) => {
  const frame = pack(Buffer.concat([good(0), good(1)]))
  frame[4]! ^= flags
  if (isSealed) frame[6] = xxh32(frame.subarray(4, 6)) >>> 8
  return frame
}
const LZ4_FRAMES = {
  'with linked blocks': withFlags(0x20, true),
  'with an unknown flag': withFlags(0x02, true),
  'with a wrong header checksum': (pack: Pack) => flipped(pack(Buffer.concat([good(0), good(1)])), 6),
}

export const BATCH_CONTENT_CASES: Case[] = Object.entries(PACKINGS).map(([name, [codec, pack]]) => ({
  name: `content of batches, ${name}`,
  async play(stage) {
    const odd = { ...(codec === 0 ? {} : PACKED), ...(codec === 3 ? LZ4_FRAMES : {}) }
    const contents: [string, Buffer, number?][] = [
      ...Object.entries(SECOND).map(([what, second]): [string, Buffer] => [
        what,
        pack(Buffer.concat([good(0), second])),
      ]),
      ...Object.entries(odd).map(([what, make]): [string, Buffer] => [what, make(pack)]),
      ['a header that claims the year 2100', pack(Buffer.concat([good(0), good(1)])), 4_102_444_800_000],
    ]
    const topic = await stage.topic('a', {}, contents.length)
    for (const [i, [what, content, latest = TIME]] of contents.entries()) {
      const batch = sealedBatch(content, { first: TIME, latest, lastDelta: 1, count: 2, attributes: codec })
      // What the two may judge differently stays out of the partition that is read.
      const index = what in odd || /offset|too small/.test(what) ? i : 0
      await stage.ask(what, produce, 9, produceRequest(topic, batch, { index }))
    }
    await readAll(stage, topic)
  },
}))
