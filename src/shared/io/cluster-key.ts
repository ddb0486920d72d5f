import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'

type Part = string | Uint8Array

/**
 * The secret that all nodes of a cluster share. It is never sent: a node proves that it has the key with a keyed hash over
 * something that cannot be reused elsewhere.
 *
 * While the key is being changed there are several: the first one proves, and each of them is accepted.
 */
export class ClusterKey {
  #secrets: readonly string[]

  constructor(...secrets: readonly string[]) {
    this.#secrets = secrets
  }

  /** Number of secrets. */
  get count(): number {
    return this.#secrets.length
  }

  /** Takes over the secrets of another key, for all users of this object. */
  become(other: ClusterKey): void {
    this.#secrets = other.#secrets
  }

  prove(...parts: readonly Part[]): string {
    return proofOf(this.#secrets[0]!, parts)
  }

  verify(proof: string, ...parts: readonly Part[]): boolean {
    const given = Buffer.from(proof)
    const proves = (secret: string): boolean => {
      const expected = Buffer.from(proofOf(secret, parts))
      return given.length === expected.length && timingSafeEqual(given, expected)
    }
    return this.#secrets.some(proves)
  }

  static nonce(): string {
    return randomBytes(18).toString('base64url')
  }
}

function proofOf(secret: string, parts: readonly Part[]): string {
  const hmac = createHmac('sha256', secret)
  for (const part of parts) {
    const bytes = typeof part === 'string' ? Buffer.from(part) : part
    hmac.update(`${bytes.length}:`).update(bytes)
  }
  return hmac.digest('base64url')
}

const SCHEME = 'DMQ-Cluster'
/** Largest difference between the clocks of two nodes for a single request. Streams need no clock. */
const WINDOW_MS = 5 * 60_000

type Request = { readonly method: string; readonly path: string; readonly body: string | Uint8Array }

/** The `Authorization` header of one request: `DMQ-Cluster <epoch ms>.<keyed hash of time, method, path and body>`. */
export function authorize(key: ClusterKey, now: number, { method, path, body }: Request): string {
  const time = String(now)
  return `${SCHEME} ${time}.${key.prove('request', time, method, path, body)}`
}

/** Returns a function that makes that header for any request, at the time of its call. */
export function proverOf(key: ClusterKey, clock: { epoch(): number }): (request: Request) => string {
  return request => authorize(key, clock.epoch(), request)
}

export type ProofFault = 'missing' | 'of another time' | 'wrong'

/** The fault of the `Authorization` header of a request; null: it proves the key. */
export function proofFault(
  key: ClusterKey,
  now: number,
  header: string | undefined,
  { method, path, body }: Request,
): ProofFault | null {
  if (header === undefined) return 'missing'
  const match = /^DMQ-Cluster (\d{1,16})\.([\w-]+)$/.exec(header)
  if (match === null) return 'wrong'
  const isOurs = key.verify(match[2]!, 'request', match[1]!, method, path, body)
  if (!isOurs) return 'wrong'
  return Math.abs(now - Number(match[1])) > WINDOW_MS ? 'of another time' : null
}
