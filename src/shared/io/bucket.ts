/** A body that can be sent more than once. `md5`: in base64; the server refuses bytes that do not match it. */
export type Upload = {
  readonly bytes: number
  readonly md5: string
  readonly chunks: () => AsyncIterable<Buffer>
}

/** A write takes place only if the object has this ETag; null: only if there is no such object. */
export type Precondition = string | null

export type Listed = { readonly name: string; readonly bytes: number }

/** The objects under one prefix of a bucket. Keys are relative to it. Every method rejects with {@link BucketError}. */
export interface Bucket {
  /** Returns the URL of an object, for messages. */
  locate(key: string): string
  /** Null: there is no such object. */
  get(key: string): Promise<{ readonly content: Buffer; readonly etag: string } | null>
  /** Fills `target` from `position` on. Returns the bytes read, fewer only at the object's end; null: there is no such object. */
  read(key: string, position: number, target: Buffer): Promise<number | null>
  etagOf(key: string): Promise<string | null>
  /** Atomic and durable. Returns false if the precondition does not hold; that may be because an earlier try of this call got through. */
  put(key: string, body: Buffer | Upload, precondition: Precondition): Promise<boolean>
  copy(from: string, to: string): Promise<void>
  /** Returns the objects and folders directly in a folder, all pages of them. The empty name is the prefix itself. */
  list(folder: string): Promise<Listed[]>
  /** Does nothing if there is no such object. */
  remove(key: string): Promise<void>
  close(): void
}

export class BucketError extends Error {
  /** True: the server was away or busy, and a later try may succeed. */
  readonly mayPass: boolean

  constructor(message: string, mayPass: boolean) {
    super(message)
    this.mayPass = mayPass
  }
}
