import { crc32c as nativeCrc32c } from '@node-rs/crc32'

/** Length from which on native code is used: a call into it costs as much as the checksum of this many bytes. */
const NATIVE_FROM_BYTES = 300
/** Castagnoli's polynomial, its bits in reverse order. */
const POLYNOMIAL = 0x82f6_3b78

const TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let value = byte
  for (let bit = 0; bit < 8; bit++) value = (value & 1) === 0 ? value >>> 1 : (value >>> 1) ^ POLYNOMIAL
  return value
})

/** CRC-32C (RFC 3720, appendix B.4), the checksum of record batches. `zlib.crc32` is another one. */
export function crc32c(bytes: Buffer): number {
  return bytes.length < NATIVE_FROM_BYTES ? crc32cOfFew(bytes) : nativeCrc32c(bytes)
}

function crc32cOfFew(bytes: Buffer): number {
  let value = -1
  for (let i = 0; i < bytes.length; i++) value = TABLE[(value ^ bytes[i]!) & 0xff]! ^ (value >>> 8)
  return ~value >>> 0
}
