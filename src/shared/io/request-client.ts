import type { Piece } from '../base/file-range.ts'
import type { Loan } from '../base/memory-pool.ts'
import type { Clock } from './clock.ts'
import type { Closing } from './closing.ts'
import type { InPlaceReader } from './in-place-reads.ts'
import type { Peer } from './tls/peer.ts'

/** The pieces of an answer. Null: there is no answer. Undefined: the answer is to close the connection. */
export type Response = readonly Piece[] | null | undefined

export type ServerClock = Pick<Clock, 'monotonic' | 'timer' | 'afterPending' | 'timeoutFactor'>

/** The client at the other end of one connection. */
export type Client = {
  /** The client's address. */
  readonly host: string
  /** Name of the listener that accepted the connection. */
  readonly listener: string
  /** True while the connection is open. */
  readonly isOpen: boolean
  /** True if answers may have ranges of files. Left out: false. */
  readonly sendsFiles?: boolean
  /** Reads no further request of this client for so many milliseconds. */
  hold(ms: number): void
  /** Says why the answer to a request is to close the connection. */
  explain?(closing: Closing): void
  /** Left out: the connection has no TLS. `peer` null: the client has shown no certificate. */
  readonly tls?: { readonly peer: Peer | null } | undefined
  /** Lifts the limits for unauthenticated clients. */
  admit?(): void
  /** Makes the answer that is being made the last one. */
  endAfterAnswer?(): void
  close?(): void
  /** Calls back once when the connection has ended. Each callback is kept until then. */
  whenClosed?(callback: () => void): void
}

/**
 * Answers a request. `tookEffect` lets the next request begin before the answer, if that one may overlap. `loan` ends
 * when the answer is sent.
 */
export type Handle = (
  request: Buffer,
  from: Client,
  tookEffect: () => void,
  loan: Loan,
) => Response | Promise<Response>

/** The part of a socket that a connection uses. */
export type ClientSocket = {
  readonly remoteAddress?: string | undefined
  readonly writableNeedDrain: boolean
  readonly sendsFiles?: boolean
  readonly tls?: Client['tls']
  /** Begins to deliver what arrives. */
  read(reader: InPlaceReader): void
  on(event: 'error' | 'close' | 'drain', listener: () => void): unknown
  isPaused(): boolean
  pause(): unknown
  resume(): unknown
  unshift(bytes: Buffer): void
  cork(): void
  uncork(): void
  write(bytes: Buffer, written?: () => void): unknown
  /** {@link sendPieces}; there if it {@link sendsFiles}. */
  sendPieces?(pieces: readonly Piece[]): Promise<void>
  end(): unknown
  destroy(): unknown
}
