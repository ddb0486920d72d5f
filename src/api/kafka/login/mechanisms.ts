import { lineOf } from '../../../base/errors.ts'
import type { Origin } from '../../../security/caller.ts'
import { bearerMessage, plainMessage } from '../../../security/sasl-messages.ts'
import { isScram, LoginRefused, ScramExchange } from '../../../security/scram.ts'
import type { Security } from '../../../security/security.ts'
import type { ScramMechanism } from '../../../security/user.ts'
import { userNameFault } from '../../../security/user.ts'

export const MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN', 'OAUTHBEARER'] as const
export type Mechanism = (typeof MECHANISMS)[number]

/** Checks the token of an issuer. Rejects with the cause if it is not good. */
export type VerifyBearer = (token: string) => Promise<{ readonly name: string; readonly expiresAt: number }>

/** One login by one mechanism. */
export type SaslExchange = {
  /** The user that the client says it is; null: it has not said yet. */
  name: string | null
  /** Set when the token says when the login ends, in epoch milliseconds. */
  expiresAt?: number
  /** Takes a message of the client. Throws {@link LoginRefused}. */
  step(message: Buffer): Promise<{ readonly answer: string; readonly isDone: boolean }>
}

export type ExchangeParts = {
  readonly security: Security
  readonly origin: Origin
  readonly verifyBearer: VerifyBearer | undefined
}

const DONE = { answer: '', isDone: true }

export function beginExchange(mechanism: Mechanism, parts: ExchangeParts): SaslExchange {
  if (isScram(mechanism)) return scram(mechanism, parts)
  return mechanism === 'PLAIN' ? plain(parts) : bearer(parts)
}

function scram(mechanism: ScramMechanism, { security }: ExchangeParts): SaslExchange {
  let begun: { readonly exchange: ScramExchange; readonly version: number | null } | null = null
  return {
    name: null,
    async step(message) {
      if (begun === null) {
        const exchange = new ScramExchange(mechanism, message, name =>
          security.scramCredential(mechanism, name),
        )
        begun = { exchange, version: security.versionOf(exchange.name) }
        this.name = exchange.name
        return { answer: exchange.serverFirst, isDone: false }
      }
      const answer = begun.exchange.finish(message)
      if (security.versionOf(this.name) !== begun.version)
        throw new LoginRefused('the password has just been changed')
      return { answer, isDone: true }
    },
  }
}

function plain({ security, origin }: ExchangeParts): SaslExchange {
  return {
    name: null,
    async step(message) {
      const { name, password } = plainMessage(message)
      this.name = name
      await security.checkPassword(name, password, origin)
      return DONE
    },
  }
}

/** A bad token is refused at once. RFC 7628 has a success with an error in it first, which kafkajs takes for a login. */
function bearer({ verifyBearer }: ExchangeParts): SaslExchange {
  return {
    name: null,
    async step(message) {
      const { token, actsAs } = bearerMessage(message)
      const { name, expiresAt } = await verifyBearer!(token).catch((error: unknown) => {
        throw new LoginRefused(`its token is refused: ${lineOf(error).slice(0, 200)}`)
      })
      if (userNameFault(name) !== null)
        throw new LoginRefused('the subject of its token is no legal name of a user')
      if (actsAs !== null && actsAs !== name) throw new LoginRefused('it wants to act as another user')
      this.name = name
      this.expiresAt = expiresAt
      return DONE
    },
  }
}
