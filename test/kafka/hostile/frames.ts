import type { AnyApi } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { encodeRequest } from '../../../src/shared/protocol/kafka/headers.ts'
import { WireWriter } from '../../../src/shared/protocol/kafka/wire-writer.ts'
import type { Chance } from '../../harness/chance.ts'

/** A character that is sent as a byte which UTF-8 does not have. */
export const NO_UTF8 = '\x7f'
/** Java's `Long.MAX_VALUE`, as near as a number comes to it. */
export const LONG_MAX = 2 ** 63

/** A writer for values that our own code never sends. */
class HostileWriter extends WireWriter {
  override text(value: string): void {
    const bytes = Buffer.from(value)
    for (let at = bytes.indexOf(0x7f); at >= 0; at = bytes.indexOf(0x7f, at)) bytes[at] = 0xff
    this.bytes(bytes)
  }

  override i64(value: number): void {
    if (value === LONG_MAX) this.bytes(Buffer.from('7fffffffffffffff', 'hex'))
    else super.i64(value)
  }
}

/** Writes a request, without its length. Fields that `request` leaves out have their defaults. */
export function frameOf(api: AnyApi, version: number, request: object, clientId = 'hostile'): Buffer {
  return encodeRequest(api, version, request, { correlationId: 1, clientId }, new HostileWriter())
}

/** Lengths and counts in both forms: huge, negative, and without an end. */
const LENGTHS = ['7fffffff', '80000000', 'ffffffff', '7fff', 'ffffffff07', 'ffffffff7f', 'ffffffffffff', '00']
/** The API and its version are spared, so that the answer can be read. */
const SPARED_BYTES = 4

export function damaged(chance: Chance, frame: Buffer): Buffer {
  const at = chance.between(SPARED_BYTES, frame.length - 1)
  const length = Buffer.from(chance.pick(LENGTHS), 'hex')
  const rest = chance.pick([
    [],
    [length, frame.subarray(at)],
    [length, frame.subarray(at + length.length)],
    [Buffer.of(frame[at]! ^ (1 << chance.between(0, 7))), frame.subarray(at + 1)],
    [noise(chance, 40)],
  ])
  return Buffer.concat([frame.subarray(0, at), ...rest])
}

export function noise(chance: Chance, bytesMax: number): Buffer {
  return Buffer.from(Array.from({ length: chance.between(1, bytesMax) }, () => chance.between(0, 255)))
}
