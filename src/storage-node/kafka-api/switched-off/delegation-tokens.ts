/** Delegation tokens (KIP-48) are refused, as by a Kafka without a secret key for them. */

import { ANONYMOUS } from 'dmq-wire/security/caller'
import type { ResponseOf } from '../../../shared/protocol/kafka/apis/api.ts'
import {
  createDelegationToken,
  describeDelegationToken,
  expireDelegationToken,
  renewDelegationToken,
} from '../../../shared/protocol/kafka/apis/delegation-tokens.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler, type KafkaCall, type KafkaContext, type KafkaHandler } from '../handler.ts'
import { NO_PERMISSION } from '../rights.ts'

/** In Kafka a broker refuses anonymous callers and the controller all others, each with a value of its own for times. */
function noTime({ access }: KafkaCall): number {
  return access.caller.principal === ANONYMOUS ? -1 : 0
}

function tokenRefusal({ access }: KafkaCall): number {
  return access.caller.principal === ANONYMOUS
    ? KAFKA_ERRORS.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
    : KAFKA_ERRORS.DELEGATION_TOKEN_AUTH_DISABLED
}

const handleCreateDelegationToken = handler(
  createDelegationToken,
  NO_PERMISSION,
  (_context, request, call) => {
    const { principal } = call.access.caller
    const colon = principal.indexOf(':')
    const type = principal.slice(0, colon)
    const name = principal.slice(colon + 1)
    const hasOwner = Boolean(request.ownerPrincipalName)
    return {
      ...createDelegationToken.blank,
      errorCode: tokenRefusal(call),
      principalType: hasOwner ? (request.ownerPrincipalType ?? '') : type,
      principalName: hasOwner ? request.ownerPrincipalName! : name,
      tokenRequesterPrincipalType: type,
      tokenRequesterPrincipalName: name,
      issueTimestampMs: noTime(call),
      expiryTimestampMs: noTime(call),
      maxTimestampMs: noTime(call),
    }
  },
)

function refuseExpiry(
  _context: KafkaContext,
  _request: object,
  call: KafkaCall,
): ResponseOf<typeof renewDelegationToken> {
  return { errorCode: tokenRefusal(call), expiryTimestampMs: noTime(call), throttleTimeMs: 0 }
}

const handleRenewDelegationToken = handler(renewDelegationToken, NO_PERMISSION, refuseExpiry)
const handleExpireDelegationToken = handler(expireDelegationToken, NO_PERMISSION, refuseExpiry)

const handleDescribeDelegationToken = handler(
  describeDelegationToken,
  NO_PERMISSION,
  (_context, _request, call) => ({
    errorCode: tokenRefusal(call),
    tokens: [],
    throttleTimeMs: 0,
  }),
)

export const TOKEN_APIS: readonly KafkaHandler[] = [
  handleCreateDelegationToken,
  handleRenewDelegationToken,
  handleExpireDelegationToken,
  handleDescribeDelegationToken,
]
