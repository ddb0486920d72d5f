import { DmqError } from 'dmq-wire/base/errors'
import { isAnonymous } from 'dmq-wire/security/caller'
import { fingerprint } from '../../shared/io/fingerprint.ts'
import { KEYS_AND_TICKETS_HAVE_OWNERS, supports } from '../../shared/metadata/features.ts'
import { type Idempotency, ownedKey } from '../../shared/metadata/idempotency.ts'
import type { Call } from '../../shared/rest/endpoint.ts'
import type { Write } from '../controller/proposer.ts'
import { resourcesIn } from './audited-rows.ts'
import type { Context } from './context.ts'

export const IDEMPOTENCY_KEY = 'idempotency-key'
export const IDEMPOTENCY_REPLAYED = 'idempotency-replayed'

/** Returns the caller's wishes for its write: how long to wait for it, and the key under which it may be repeated. */
export function writeOf(context: Context, call: Call<unknown, { timeoutMs?: number }>): Write {
  const timeoutMs = call.query.timeoutMs ?? context.timeoutMs
  const { operation: by, caller, alsoChanges } = call
  const cause: Pick<Write, 'by' | 'who' | 'onChanges'> = {
    by,
    ...(isAnonymous(caller) ? {} : { who: caller.principal }),
    ...(alsoChanges && { onChanges: changes => alsoChanges(resourcesIn(changes)) }),
  }
  const key = call.headers[IDEMPOTENCY_KEY]
  if (key === undefined) return { timeoutMs, ...cause }

  if (typeof key !== 'string' || !/^[\x20-\x7e]{1,64}$/.test(key))
    throw new DmqError('INVALID_REQUEST', 'Idempotency-Key has 1 to 64 printable ASCII characters')
  return {
    timeoutMs,
    ...cause,
    idempotency: idempotencyOf(context, call, key),
    onReplay: () => call.setHeader(IDEMPOTENCY_REPLAYED, 'true'),
  }
}

/** For a request that makes several commands, each of which can be repeated. One key cannot stand for them all. */
export function unkeyedWriteOf(context: Context, call: Call<unknown, object>): Write {
  const { idempotency: _, ...write } = writeOf(context, call)
  return write
}

/** Each user has its own keys. Otherwise one could take the keys that another is about to use, and have its writes refused. */
function idempotencyOf({ metadata, clock }: Context, call: Call, key: string): Idempotency {
  const request = requestOf(call)
  const isShared =
    isAnonymous(call.caller) ||
    !supports(metadata.image.cluster, KEYS_AND_TICKETS_HAVE_OWNERS) ||
    // The first try came before the level was raised.
    metadata.firstResult(key, clock.epoch())?.request === request
  return { key: isShared ? key : ownedKey(fingerprint(call.caller.principal), key), request }
}

/** Returns a fingerprint of everything that says what the request asks for. The timeout is no part of that. */
function requestOf({ method, url, rawBody, caller }: Call): string {
  const target = new URL(url, 'http://node')
  target.searchParams.delete('timeoutMs')
  // One user must not get the result of another.
  const who = isAnonymous(caller) ? '' : `${caller.principal}\n`
  return fingerprint(`${who}${method} ${target.pathname}${target.search}\n${rawBody ?? ''}`)
}
