/** A mistake in JSON text. `cause` never quotes the text, which may be a key file that was named by mistake. */
export type JsonFault = { readonly line: number; readonly cause: string }

const BLANK = /[ \t\r\n]*/y
// biome-ignore lint/suspicious/noControlCharactersInRegex: JSON forbids them in strings
const STRING = /"(?:[^"\\\x00-\x1f]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*"/y
const LITERAL = /(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)(?![\w.])/y
const DEPTH_MAX = 100

/** Causes by the text at which JSON ends. */
const CAUSES: readonly (readonly [RegExp, string])[] = [
  [/^$/, 'the file ends too early'],
  [/^(\/[/*]|#)/, 'JSON has no comments'],
  [/^['‘’“”„]/, 'texts stand in plain double quotes'],
  [/^[\s\u200b]/, 'a blank that is not a plain space, as from a web page or a word processor'],
]

/**
 * Walks through JSON text for what `JSON.parse` does not tell: the line of each value, by paths such as `a.b[0].c`, and
 * keys that stand twice. Returns the first mistake instead, if there is one.
 */
export function linesOfJson(text: string): { lines: Map<string, number>; repeated: JsonFault[] } | JsonFault {
  const lines = new Map<string, number>()
  const repeated: JsonFault[] = []
  let at = 0
  let line = 1

  function take(token: RegExp | string): string | null {
    const found = typeof token === 'string' ? (text.startsWith(token, at) ? token : null) : match(token)
    at += found?.length ?? 0
    const blank = match(BLANK)!
    at += blank.length
    line += blank.split('\n').length - 1
    return found
  }

  function match(token: RegExp): string | null {
    token.lastIndex = at
    return token.exec(text)?.[0] ?? null
  }

  function fault(expected: string): JsonFault {
    const rest = text.slice(at, at + 2)
    return { line, cause: CAUSES.find(([form]) => form.test(rest))?.[1] ?? `expected ${expected}` }
  }

  function value(path: string, depth: number): JsonFault | null {
    lines.set(path, line)
    if (depth > DEPTH_MAX) return { line, cause: 'brackets are nested too deeply' }
    if (take('[') !== null) return items(']', i => value(`${path}[${i}]`, depth + 1))
    if (take('{') === null)
      return (take(STRING) ?? take(LITERAL)) === null
        ? fault('a value; a text stands in double quotes, on one line')
        : null
    return items('}', () => {
      const keyLine = line
      const key = take(STRING)
      if (key === null) return fault('a key in double quotes')
      const inner = `${path}${path && '.'}${JSON.parse(key)}`
      if (lines.has(inner))
        repeated.push({ line: keyLine, cause: `the key stands in line ${lines.get(inner)} too` })
      return take(':') === null ? fault('a colon') : value(inner, depth + 1)
    })
  }

  function items(end: string, item: (i: number) => JsonFault | null): JsonFault | null {
    for (let i = 0, last = line; take(end) === null; i++) {
      if (i > 0 && take(',') === null) return fault(`a comma or ${end}`)
      if (text.startsWith(end, at)) return { line: last, cause: `no comma stands before ${end}` }
      const found = item(i)
      if (found !== null) return found
      last = line
    }
    return null
  }

  take('')
  const found = value('', 0) ?? (at < text.length ? fault('the end of the file') : null)
  return found ?? { lines, repeated }
}
