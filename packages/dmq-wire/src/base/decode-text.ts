// The one way from bytes to text: a byte order mark chooses the encoding, and without one it is UTF-8.

const BOM = Buffer.from('\ufeff')
const SAVE_AS_UTF8 = 'save it as UTF-8'

export const HAS_ZERO_BYTES = `it has zero bytes, as UTF-16 does; ${SAVE_AS_UTF8}`

/** Its message has no subject: the caller names the file or the line. */
export class NotText extends Error {
  override name = 'NotText'
}

export function encodingOf(start: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (start[0] === 0xff && start[1] === 0xfe) return 'utf-16le'
  return start[0] === 0xfe && start[1] === 0xff ? 'utf-16be' : 'utf-8'
}

/** Returns a function that decodes the pieces of one text; without a piece, its end. It throws {@link NotText}. */
export function textDecoder(encoding: ReturnType<typeof encodingOf>): (piece?: Uint8Array) => string {
  const decoder = new TextDecoder(encoding, { fatal: true })
  return piece => {
    let text: string
    try {
      text = decoder.decode(piece, { stream: piece !== undefined })
    } catch {
      throw new NotText(`it has bytes that are not ${encoding.toUpperCase()}; ${SAVE_AS_UTF8}`)
    }
    if (text.includes('\0')) throw new NotText(HAS_ZERO_BYTES)
    return text
  }
}

/** Returns the text without its byte order mark. Throws {@link NotText}. */
export function decodeText(bytes: Uint8Array): string {
  const decode = textDecoder(encodingOf(bytes))
  return decode(bytes) + decode()
}

/** For lines that are kept as bytes. */
export function withoutBom(bytes: Buffer): Buffer {
  return BOM.equals(bytes.subarray(0, BOM.length)) ? bytes.subarray(BOM.length) : bytes
}
