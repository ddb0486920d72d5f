/**
 * A session between a storage node and the controller: requests and answers both ways, on one connection that the storage
 * node opened. Each side knows at once when the process at the other end is gone.
 */
export interface Session {
  /**
   * `body`: JSON text, the same as over REST; or bytes, where the session is of that kind. Throws when the session ends first, no
   * answer comes in time, the body is longer than a frame may be, or too many requests are waiting already.
   */
  request(name: string, body: string | Uint8Array, timeoutMs: number): Promise<SessionAnswer>
  /** Ends the session; the other side is told why. */
  close(reason: string): void
}

/** The same as the answer over REST: an HTTP status, and the body. Bytes are sent as a list of buffers, and come in one. */
export type SessionAnswer = {
  readonly status: number
  readonly body: unknown
  /** Called when the bytes of the body are not needed any more; not if the session ends first. */
  readonly sent?: () => void
}

/** Answers one request of the other side. May throw: then the session ends. */
export type Respond = (name: string, body: unknown) => Promise<SessionAnswer>

/** Names the process that speaks, and its broker. */
export type Hello = {
  readonly brokerId: number
  readonly brokerEpoch: number
  readonly incarnationId: string
  /** Between storage nodes: the address of this process, and the incarnation id of the one that it means. */
  readonly url?: string | undefined
  readonly to?: string | undefined
}

export type SessionEvents = {
  opened(session: Session): void
  readonly respond: Respond
  /** Called once, whether or not the session was ever open. `refused`: a host answered that nobody listens at the port. */
  closed(reason: string, refused: boolean): void
}

/** Result of the key check, from the answer to a dialled session: `same` or `other` cluster key; `unproven`: it shows none. */
export type KeyFinding = 'same' | 'other' | 'unproven'

export type DialEvents = SessionEvents & {
  /** The other side has answered, perhaps with a refusal. Not called by dialers that know no keys. */
  keyShown?(finding: KeyFinding): void
}

/** Opens sessions. Never throws: `closed` reports every failure. */
export interface SessionDialer {
  dial(url: string, hello: Hello, events: DialEvents): { close(reason: string): void }
  /** Dials only to see the key; null: no answer. Left out by dialers that know no keys. */
  compareKeys?(url: string, hello: Hello): Promise<KeyFinding | null>
}

const MIB = 1024 * 1024

/** A kind of session, with its address and its limits. */
export type SessionKind = {
  /** Name of the protocol in the HTTP upgrade. */
  readonly protocol: string
  readonly path: string
  readonly frameBytesMax: number
  /** Bodies are bytes, else JSON. */
  readonly isBinary: boolean
  /** How long a dialer waits for the other process, once that one's system has taken the connection. */
  readonly answerMs: number
}

/** Session between a storage node and the controller. */
export const CONTROLLER_SESSION: SessionKind = {
  protocol: 'dmq-session',
  path: '/api/v1/metadata/session',
  frameBytesMax: MIB,
  isBinary: false,
  // Another metadata node may be the controller by now.
  answerMs: 2_000,
}

/** Session in which a storage node copies records from another one. A frame has space for the longest batch of a client. */
export const REPLICATION_SESSION: SessionKind = {
  protocol: 'dmq-replication',
  path: '/api/v1/storage/replication',
  frameBytesMax: 128 * MIB,
  isBinary: true,
  // Node accepts one connection in each turn of its loop, and a turn of an overloaded leader takes seconds. A dialer that gave up would go
  // to the end of the line each time, and leave a dead connection in it. A dial to a node that is fenced ends sooner.
  answerMs: 90_000,
}

/** Longest body that fits in a frame beside its head, in bytes. */
export function bodyBytesMax({ frameBytesMax }: SessionKind): number {
  return frameBytesMax - 300
}
