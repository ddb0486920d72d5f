/** The node serves the console beside its API, whatever prefix a proxy puts before both. */
export const ROOT = new URL('..', location.href.split('#')[0])
export const API = new URL('api/v1/metadata', ROOT)
const PATIENCE_MS = 30_000

export class ApiError extends Error {
  readonly code: string

  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }
}

let authorization: string | null = null

/** Sends this with every request from now on; null: only the cookie. */
export function authorizeWith(header: string | null): void {
  authorization = header
}

/** Resolves with an answer of success. Throws {@link ApiError}, unless the request is aborted. */
export async function request(path: string, { headers, ...init }: RequestInit = {}): Promise<Response> {
  const all = { ...(authorization === null ? {} : { authorization }), ...headers }
  const signal = init.signal ?? AbortSignal.timeout(PATIENCE_MS)
  const response = await fetch(`${API}${path}`, { cache: 'no-store', ...init, signal, headers: all }).catch(
    error => {
      throw init.signal?.aborted ? error : noAnswer()
    },
  )
  if (response.ok) return response
  const { error } = await response.json().catch(() => ({}))
  throw new ApiError(error?.code ?? `HTTP_${response.status}`, error?.message ?? response.statusText)
}

function noAnswer(): ApiError {
  return new ApiError('NO_ANSWER', 'this node does not answer')
}

export function apiErrorOf(error: unknown): ApiError {
  return error instanceof ApiError ? error : noAnswer()
}

export async function read<T>(path: string, signal?: AbortSignal): Promise<T> {
  return (await request(path, signal === undefined ? {} : { signal })).json()
}

/** Sends a change, which this node passes on to the controller. */
export async function write<T>(
  method: 'POST' | 'PATCH' | 'DELETE',
  path: string,
  body?: object,
  headers: Readonly<Record<string, string>> = {},
): Promise<T> {
  const json = body === undefined ? {} : { 'content-type': 'application/json' }
  const all = { prefer: 'forward', ...json, ...headers }
  const response = await request(path, {
    method,
    headers: all,
    body: body === undefined ? null : JSON.stringify(body),
  })
  return response.status === 204 ? (undefined as T) : response.json()
}

/** Yields the lines of an answer as they arrive, those of one piece together. */
export async function* linesOf({ body }: Response): AsyncGenerator<string[]> {
  const reader = body!.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    const lines = piece.value.split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop()!
    if (lines.length > 0) yield lines.filter(line => line !== '')
  }
}

export function topicPath(topic: string, more = ''): string {
  return `/topics/${encodeURIComponent(topic)}${more}`
}

/** A name in the query may have any characters. */
export function namedPath(collection: string, name: string, more = ''): string {
  return `${collection}/-${more}?${new URLSearchParams({ name })}`
}
