import { bytes, i16, i64, list, text } from '../fields.ts'
import { api } from './api.ts'

/** After version 0, the messages of the mechanism follow bare, each behind its length. After version 1 they come in {@link saslAuthenticate}. */
export const saslHandshake = api({
  key: 17,
  name: 'SaslHandshake',
  versions: [0, 1],
  flexible: Number.POSITIVE_INFINITY,
  request: { mechanism: text },
  response: { errorCode: i16, mechanisms: list(text) },
})

export const saslAuthenticate = api({
  key: 36,
  name: 'SaslAuthenticate',
  versions: [0, 2],
  flexible: 2,
  request: { authBytes: bytes },
  response: {
    errorCode: i16,
    errorMessage: text.nullable(),
    authBytes: bytes,
    sessionLifetimeMs: i64.since(1),
  },
})
