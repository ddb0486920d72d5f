import { FatalError } from 'dmq-wire/base/errors'
import type { BodySums } from './body-sums.ts'

/** A body that can be sent more than once. `md5`: in base64; the server refuses bytes that do not match it. */
export type Upload = {
  readonly bytes: number
  readonly md5: string
  readonly chunks: () => AsyncIterable<Buffer>
}

/** A write takes place only if the object has this ETag; null: only if there is no such object. */
export type Precondition = string | null

/** Called before the last byte of each try is sent. If it throws, that write does not take place. */
export type Guard = () => Promise<unknown>

/** Only the names behind `after`, and before `before`; the first `max` of them. */
export type ListRange = { readonly after?: string; readonly before?: string; readonly max?: number }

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
  put(key: string, body: Buffer | Upload, precondition: Precondition, guard?: Guard): Promise<boolean>
  /** Finds out, by writing an object, whether the server heeds preconditions. If it does not, every `put` takes place. */
  hasConditions(): Promise<boolean>
  copy(from: string, to: string): Promise<void>
  /** Returns the objects and folders directly in a folder, all pages of them. The empty name is the prefix itself. */
  list(folder: string, range?: ListRange): Promise<Listed[]>
  /** Does nothing if there is no such object. */
  remove(key: string): Promise<void>
  close(): void
}

/** What tiered storage needs of a bucket. It writes no key twice, and so needs no preconditions. Every method rejects with {@link BucketError}. */
export interface ObjectStore extends Pick<Bucket, 'locate' | 'list' | 'remove' | 'close'> {
  /** Returns a buffer that nobody else uses. It has fewer bytes only at the object's end; null: there is no such object. */
  readPart(key: string, position: number, bytes: number): Promise<Buffer | null>
  /** Atomic and durable. It may take the memory of each chunk away. */
  write(key: string, body: Upload): Promise<void>
  /** Only a store with a thread of its own has this: it sums up a body there. */
  beginSums?(): BodySums
}

/** Applies a range to all names of a folder. */
export function inListRange(all: readonly Listed[], { after = '', before, max }: ListRange = {}): Listed[] {
  return all
    .filter(({ name }) => name > after && (before === undefined || name < before))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .slice(0, max)
}

/** `passing`: the server was away or busy, and a later try may succeed. `archived`: the object is in a class that cannot be read. */
export type Trouble = 'passing' | 'archived' | 'refused'

export class BucketError extends FatalError {
  readonly trouble: Trouble

  constructor(message: string, trouble: Trouble) {
    super(message)
    this.trouble = trouble
  }

  /** Only the message and the code of an error pass from one thread to another. */
  get code(): Trouble {
    return this.trouble
  }
}
