import { invalidSchema, quoted } from '../schema.ts'

type Token = {
  readonly kind: 'word' | 'number' | 'string' | 'sign' | 'end'
  readonly text: string
  readonly line: number
}

const BLANK = /\s+|\/\/[^\n]*|\/\*.*?\*\//sy
const TOKEN =
  /([A-Za-z_]\w*)|(0[xX][\da-fA-F]+|(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?f?)(?![\w.])|("[^"\\\n]*(?:\\.[^"\\\n]*)*"|'[^'\\\n]*(?:\\.[^'\\\n]*)*')|[{}[\]()<>=;:,.+-]|\/(?!\*)/y
const ESCAPE =
  /\\(?:([0-7]{1,3})|[xX]([\da-fA-F]{1,2})|u([\da-fA-F]{4})|U(000[\da-fA-F]{5}|0010[\da-fA-F]{4})|(.))|[^\\]+/g
const SHORT_ESCAPES = new Map(
  Object.entries({ a: 7, b: 8, t: 9, n: 10, v: 11, f: 12, r: 13, '"': 34, "'": 39, '?': 63, '\\': 92 }),
)

/** The words of a `.proto` file, without blanks and comments. Each error names the line. */
export class Tokens {
  readonly #text: string
  /** Tokens are read as they are needed: all those of a large file would take more memory than its descriptor. */
  readonly #ahead: Token[] = []
  #at = 0
  #line = 1

  constructor(text: string) {
    this.#text = text
  }

  #read(): Token {
    const text = this.#text
    while (this.#at < text.length) {
      const at = this.#at
      const line = this.#line
      BLANK.lastIndex = TOKEN.lastIndex = at
      const blank = BLANK.exec(text)?.[0]
      const [found, word, number, string] = blank === undefined ? (TOKEN.exec(text) ?? []) : [blank]
      if (found === undefined)
        throw invalidSchema(`line ${line}: cannot read ${quoted(text.slice(at, at + 20))}`)
      this.#at += found.length
      if (blank === undefined)
        return { kind: word ? 'word' : number ? 'number' : string ? 'string' : 'sign', text: found, line }
      this.#line += blank.split('\n').length - 1
    }
    return { kind: 'end', text: '', line: this.#line }
  }

  peek(ahead = 0): Token {
    while (this.#ahead.length <= ahead) this.#ahead.push(this.#read())
    return this.#ahead[ahead]!
  }

  next(): Token {
    if (this.peek().kind === 'end') throw this.unexpected('more')
    return this.#ahead.shift()!
  }

  /** Passes the next token, if it is this one. */
  take(text: string): boolean {
    const isThere = this.peek().text === text
    if (isThere) this.#ahead.shift()
    return isThere
  }

  expect(text: string): void {
    if (!this.take(text)) throw this.unexpected(`"${text}"`)
  }

  word(what = 'a name'): string {
    if (this.peek().kind !== 'word') throw this.unexpected(what)
    return this.next().text
  }

  /** A name with dots, perhaps with one in front. */
  dottedName(what = 'a name'): string {
    let name = (this.take('.') ? '.' : '') + this.word(what)
    while (this.take('.')) name += `.${this.word()}`
    return name
  }

  integer(min: bigint, max: bigint): bigint {
    const sign = this.take('-') ? -1n : 1n
    const { text } = this.peek()
    const isInteger = /^(0[0-7]{0,30}|[1-9]\d{0,30}|0x[\da-f]{1,30})$/i.test(text)
    const value = isInteger ? sign * BigInt(text.replace(/^0(?=\d)/, '0o')) : null
    if (value === null || value < min || value > max)
      throw this.unexpected(`an integer from ${min} to ${max}`)
    this.next()
    return value
  }

  /** The bytes of string literals that follow each other. */
  bytes(): Buffer {
    if (this.peek().kind !== 'string') throw this.unexpected('a string in quotes')
    const parts: Buffer[] = []
    while (this.peek().kind === 'string')
      for (const [plain, octal, hex, short, long, letter] of this.next().text.slice(1, -1).matchAll(ESCAPE)) {
        const point = short ?? long
        if (letter !== undefined && !SHORT_ESCAPES.has(letter)) throw this.fault(`${plain} is not an escape`)
        if (letter !== undefined) parts.push(Buffer.of(SHORT_ESCAPES.get(letter)!))
        else if (point !== undefined)
          parts.push(Buffer.from(String.fromCodePoint(Number.parseInt(point, 16))))
        else if (octal ?? hex) parts.push(Buffer.of(Number.parseInt((octal ?? hex)!, octal ? 8 : 16)))
        else parts.push(Buffer.from(plain))
      }
    return Buffer.concat(parts)
  }

  unexpected(expected: string): Error {
    const { kind, text } = this.peek()
    return this.fault(`found ${kind === 'end' ? 'the end' : quoted(text)}; expected ${expected}`)
  }

  fault(text: string): Error {
    return invalidSchema(`line ${this.peek().line}: ${text}`)
  }
}

/** Returns bytes as the inside of a string literal, in the form that descriptors have for defaults. */
export function escaped(bytes: Uint8Array): string {
  const short: Readonly<Record<number, string>> = {
    9: '\\t',
    10: '\\n',
    13: '\\r',
    34: '\\"',
    39: "\\'",
    92: '\\\\',
  }
  const spell = (byte: number): string =>
    short[byte] ??
    (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : `\\${byte.toString(8).padStart(3, '0')}`)
  return Array.from(bytes, spell).join('')
}
