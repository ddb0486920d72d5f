import type { Response } from '../../../shared/io/request-client.ts'
import { saslAuthenticate, saslHandshake } from '../../../shared/protocol/kafka/apis/sasl.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { CLOSE, handler } from '../handler.ts'
import { NO_PERMISSION } from '../rights.ts'
import type { Login } from './login.ts'

export const handleSaslHandshake = handler(
  saslHandshake,
  NO_PERMISSION,
  (_, { mechanism }, { login, version }) => login.handshake(mechanism, version),
)

export const handleSaslAuthenticate = handler(
  saslAuthenticate,
  NO_PERMISSION,
  (_, { authBytes }, { login }) => login.authenticate(authBytes),
)

/** Answers a message that comes bare, after version 0 of the handshake. The only way to tell of a failure is to close. */
export async function answerBare(login: Login, message: Buffer): Promise<Response> {
  const { errorCode, authBytes } = await login.authenticate(message)
  if (errorCode !== KAFKA_ERRORS.NONE) return CLOSE
  const length = Buffer.alloc(4)
  length.writeInt32BE(authBytes.length)
  return [Buffer.concat([length, authBytes])]
}
