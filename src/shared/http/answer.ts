/** Returned by an endpoint whose answer is more than a JSON body with status 200. */
export class Answer {
  readonly status: number
  /** A JSON value, {@link TextParts} or {@link ByteParts}; undefined: none. */
  readonly body: unknown

  constructor(status: number, body?: unknown) {
    this.status = status
    this.body = body
  }
}

/** A text that grows with the cluster, made part by part. The sender must run `texts` to the end, or call its `return`. */
export class TextParts {
  readonly texts: Generator<string>
  /** Media type. */
  readonly type: string

  constructor(texts: Generator<string>, type = 'application/json; charset=utf-8') {
    this.texts = texts
    this.type = type
  }
}

/** Bytes that are made as they are read. */
export class ByteParts {
  /** Media type. */
  readonly type: string
  /** `left` is aborted when the client is gone. */
  readonly make: (left: AbortSignal) => AsyncIterable<Uint8Array>
  /** Name of what is read, in the plural, for those who are refused because too many read it. */
  readonly what: string
  /** So many may be read at a time: each takes memory for as long as its client reads. */
  readonly readersMax: number

  constructor(type: string, make: ByteParts['make'], what: string, readersMax = 16) {
    this.type = type
    this.make = make
    this.what = what
    this.readersMax = readersMax
  }
}
