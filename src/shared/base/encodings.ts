const UTF8_BOM = [0xef, 0xbb, 0xbf]
/** So many characters at the start tell the encoding. */
const CHARACTERS_SEEN = 16

export const SAVE_AS_UTF8 = 'save the text as UTF-8, or convert it with iconv -f UTF-16 -t UTF-8'

/** Removes the byte order mark that Windows programs put before UTF-8. */
export function withoutBom(bytes: Buffer): Buffer {
  return UTF8_BOM.every((byte, i) => bytes[i] === byte) ? bytes.subarray(UTF8_BOM.length) : bytes
}

/** Returns the byte order of UTF-16 that the first two bytes announce. Null: they are no byte order mark. */
export function utf16ByMark(bytes: Buffer): 'utf-16le' | 'utf-16be' | null {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le'
  return bytes[0] === 0xfe && bytes[1] === 0xff ? 'utf-16be' : null
}

/** Returns the byte order if bytes begin as ASCII does in UTF-16: every other one is zero. Null: they do not. */
export function utf16ByZeros(bytes: Buffer): 'utf-16le' | 'utf-16be' | null {
  if (bytes.length < 2 || (bytes[0] !== 0 && bytes[1] !== 0)) return null
  const pairs = Math.min(Math.floor(bytes.length / 2), CHARACTERS_SEEN)
  const start = bytes.toString('latin1', 0, 2 * pairs)
  if (/^([\t\n\r -~\xa0-\xff]\0)+$/.test(start)) return 'utf-16le'
  return /^(\0[\t\n\r -~\xa0-\xff])+$/.test(start) ? 'utf-16be' : null
}

/** Returns whether a line of input is UTF-16. PowerShell's `>>` appends it to any file, so it may begin at a later line. */
export function isUtf16Line(line: Buffer, isFirst: boolean): boolean {
  const hasMark = utf16ByMark(line) !== null
  if (isFirst) return hasMark || utf16ByZeros(line) !== null
  // Two bytes are too few to tell text from a binary record.
  return line.length >= 4 && utf16ByZeros(hasMark ? line.subarray(2) : line) !== null
}
