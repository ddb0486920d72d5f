import { createRequire } from 'node:module'
import { extname } from 'node:path'
import { FatalError, lineOf } from 'dmq-wire/base/errors'
import { readTextFile } from 'dmq-wire/io/text-file'
import type { YAMLMap } from 'yaml'

const require = createRequire(import.meta.url)

/** Causes by the parser's codes. Its own messages quote the file, which may hold secrets. */
const CAUSES: Readonly<Record<string, string>> = {
  BAD_ALIAS: 'a value begins with * or &; put it in quotes',
  BAD_DQ_ESCAPE: 'a backslash in double quotes is not a known escape; use single quotes',
  BAD_INDENT: 'the line is not indented as its neighbours are, or a bracket is not closed',
  BAD_SCALAR_START: 'a value begins with a character that YAML reserves; put it in quotes',
  BLOCK_AS_IMPLICIT_KEY: 'a value holds a colon and a space; put it in quotes',
  DUPLICATE_KEY: 'the key stands twice',
  MISSING_CHAR: 'a colon, a quote or a bracket is missing',
  MULTILINE_IMPLICIT_KEY: 'a key lacks its colon; lines are "key: value"',
  MULTIPLE_DOCS: 'the file has several documents; one is expected',
  TAB_AS_INDENT: 'the line is indented with a tab; use spaces',
  TAG_RESOLVE_FAILED: 'a value begins with !; put it in quotes',
}

/** One value of a file. Nested keys are joined by dots. */
export type YamlEntry = {
  readonly key: string
  readonly line: number
  readonly value: unknown
  /** The value as it is written, where YAML has made a number or a boolean of it. */
  readonly source: string | null
}

/** Reads a YAML file of keys and values. The parser is loaded only for that: it would cost every start 20 ms. */
export function readYaml(file: string): YamlEntry[] {
  const { parseDocument, visit, LineCounter, isAlias, isMap, isScalar, isNode } = require(
    `./yaml-parser${extname(import.meta.filename)}`,
  ) as typeof import('./yaml-parser.ts')
  const lineCounter = new LineCounter()
  const document = parseDocument(textIn(file).replace(/\r(?!\n)/g, '\n'), {
    lineCounter,
    prettyErrors: false,
    logLevel: 'error',
  })
  const wrong = (position: number, code: string): FatalError => {
    const cause = CAUSES[code] ?? 'this is not YAML; put values with special characters in quotes'
    return new FatalError(
      `${file}: cannot be read as YAML (line ${lineCounter.linePos(position).line}: ${cause})`,
    )
  }

  const [fault] = [
    ...document.errors,
    ...document.warnings.filter(({ code }) => code === 'TAG_RESOLVE_FAILED'),
  ]
  if (fault !== undefined) throw wrong(fault.pos[0], fault.code)
  visit(document, {
    Alias(_, alias) {
      if (alias.resolve(document) === undefined) throw wrong(alias.range?.[0] ?? 0, 'BAD_ALIAS')
    },
  })

  const value = contentOf(document, file) ?? {}
  if (typeof value !== 'object' || Array.isArray(value)) {
    const given = Array.isArray(value) ? 'a list' : 'a single value'
    throw new FatalError(
      `${file}: expected keys with values, got ${given}. Lines are "key: value", with a colon and a space`,
    )
  }

  /** An alias can make a value contain itself: such a value is not opened again. */
  function entriesIn(map: YAMLMap, prefix: string, outer: readonly unknown[]): YamlEntry[] {
    return map.items.flatMap(pair => {
      const key = `${prefix}${pair.key}`
      const inner = isAlias(pair.value) ? pair.value.resolve(document) : pair.value
      // `<<` of YAML 1.1 merges a map into this one.
      const isMerge = isScalar(pair.key) && typeof pair.key.value === 'symbol'
      if (isMap(inner) && !outer.includes(inner))
        return entriesIn(inner, isMerge ? prefix : `${key}.`, [...outer, inner])
      const { line } = lineCounter.linePos((isNode(pair.key) && pair.key.range?.[0]) || 0)
      const value = isMap(inner) ? {} : isNode(inner) ? inner.toJS(document) : null
      return { key, line, value, source: isScalar(inner) && value !== null ? (inner.source ?? null) : null }
    })
  }
  return isMap(document.contents) ? entriesIn(document.contents, '', [document.contents]) : []
}

function contentOf(document: { toJS(): unknown }, file: string): unknown {
  try {
    return document.toJS()
  } catch {
    throw new FatalError(`${file}: cannot be read as YAML (its aliases stand for too much)`)
  }
}

function textIn(file: string): string {
  try {
    return readTextFile(file)
  } catch (error) {
    throw new FatalError(`${file}: cannot be read as YAML (${lineOf(error)})`)
  }
}
