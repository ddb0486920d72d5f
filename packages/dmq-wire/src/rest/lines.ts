// Answers that are a series of JSON values: lines of NDJSON, or the data of server-sent events.

import type { Route } from './route.ts'

/** The response of such a route. OpenAPI describes it as a string, so `line` carries the type. No response has that field. */
export type LinesResponse<Line> = {
  readonly description: string
  readonly content: object
  readonly line?: Line
}

type RouteOfLines = Route & {
  readonly schema: { readonly response: { readonly 200: LinesResponse<unknown> } }
}

export type LineOf<R extends RouteOfLines> = Required<R['schema']['response'][200]>['line']

/** Parses one line of a route's answer. */
export function lineIn<R extends RouteOfLines>(_route: R, text: string): LineOf<R> {
  return JSON.parse(text)
}

/** Returns the lines of an answer that was read as a whole. One of a single line is parsed already: it is JSON by itself. */
export function linesIn<R extends RouteOfLines>(route: R, body: unknown): LineOf<R>[] {
  if (typeof body !== 'string') return body === null ? [] : [body]
  return body
    .trim()
    .split('\n')
    .map(text => lineIn(route, text))
}
