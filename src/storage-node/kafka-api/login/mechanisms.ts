import type { Caller, Origin } from 'dmq-wire/security/caller'
import type { ScramStep } from '../../../shared/security/authenticator.ts'
import { bearerMessage, plainMessage } from '../../../shared/security/sasl-messages.ts'
import { isScram, LoginRefused } from '../../../shared/security/scram.ts'
import type { Security } from '../../../shared/security/security.ts'
import type { ScramMechanism } from '../../../shared/security/user.ts'

export const MECHANISMS = ['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN', 'OAUTHBEARER'] as const
export type Mechanism = (typeof MECHANISMS)[number]

/** One login by one mechanism. */
export type SaslExchange = {
  /** The user that the client says it is; null: it has not said yet. */
  name: string | null
  /** Takes a message of the client. `caller` comes with the last step. Throws {@link LoginRefused}. */
  step(message: Buffer): Promise<{ readonly answer: string; readonly caller?: Caller }>
}

export function beginExchange(mechanism: Mechanism, security: Security, origin: Origin): SaslExchange {
  if (isScram(mechanism)) return scram(mechanism, security, origin)
  return mechanism === 'PLAIN' ? plain(security, origin) : bearer(security, origin)
}

function scram(mechanism: ScramMechanism, { authenticator }: Security, origin: Origin): SaslExchange {
  let begun: ScramStep | null = null
  return {
    name: null,
    async step(message) {
      if (begun !== null) return begun.finish(message)
      begun = authenticator.beginScram(origin, mechanism, message)
      this.name = begun.name
      return { answer: begun.serverFirst }
    },
  }
}

function plain({ authenticator }: Security, origin: Origin): SaslExchange {
  return {
    name: null,
    async step(message) {
      const { name, password } = plainMessage(message)
      this.name = name
      return { answer: '', caller: await authenticator.byPassword(origin, 'PLAIN', name, password) }
    },
  }
}

/** A bad token is refused at once. RFC 7628 has a success with an error in it first, which kafkajs takes for a login. */
function bearer(security: Security, origin: Origin): SaslExchange {
  return {
    name: null,
    async step(message) {
      const { token, actsAs } = bearerMessage(message)
      const caller = await security.authenticator.byBearer(origin, 'OAUTHBEARER', token)
      if (actsAs !== null && `User:${actsAs}` !== caller.principal)
        throw new LoginRefused('it wants to act as another user')
      return { answer: '', caller }
    },
  }
}
