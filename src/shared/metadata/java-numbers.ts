/** Numbers as Java reads them, since Kafka takes the values of configs in that way. */

/**
 * The zeros of the decimal scripts whose digits Java takes. They are listed, because what counts as a digit grows
 * with Unicode, and all nodes must decide alike.
 */
const ZEROS =
  '0\u0660\u06f0\u07c0\u0966\u09e6\u0a66\u0ae6\u0b66\u0be6\u0c66\u0ce6\u0d66\u0de6\u0e50\u0ed0\u0f20\u1040\u1090\u17e0\u1810\u1946\u19d0\u1a80\u1a90\u1b50\u1bb0\u1c40\u1c50\ua620\ua8d0\ua900\ua9d0\ua9f0\uaa50\uabf0\uff10'

/** As `Long.parseLong`, without its limits. Null: the text is no integer. */
export function javaLong(text: string): bigint | null {
  const plain = text.replaceAll(/[^ -~]/g, digitOf)
  return /^[+-]?\d+$/.test(plain) ? BigInt(plain) : null
}

function digitOf(character: string): string {
  const values = Array.from(ZEROS, zero => character.charCodeAt(0) - zero.charCodeAt(0))
  return `${values.find(value => value >= 0 && value <= 9) ?? character}`
}

/** As `Double.parseDouble`, without infinities. Null: the text is no number. */
export function javaDouble(text: string): number | null {
  if (/^[+-]?NaN$/.test(text)) return Number.NaN
  const [, decimal] = /^([+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?)[fd]?$/i.exec(text) ?? []
  if (decimal !== undefined) return Number(decimal)

  const [, sign, whole = '', fraction = '', exponent] =
    /^([+-]?)0x([\da-f]*)(?:\.([\da-f]*))?p([+-]?\d+)[fd]?$/i.exec(text) ?? []
  if (whole + fraction === '') return null
  return Number(`${sign}1`) * Number(`0x${whole}${fraction}`) * 2 ** (Number(exponent) - 4 * fraction.length)
}
