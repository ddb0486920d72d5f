/**
 * Shuts out somebody whose certificate or token would otherwise be good. `id` is the name of a user; for a certificate, the
 * SHA-256 of its public key in hex, so that a renewal with the same key stays revoked.
 */
export type Revocation = {
  readonly type: 'disabledUser' | 'deletedUser' | 'certificate'
  readonly id: string
}

export const REVOCATION_TYPES: readonly Revocation['type'][] = ['disabledUser', 'deletedUser', 'certificate']

/** A name is either disabled or deleted, so both have one key. */
export function revocationKey({ type, id }: Revocation): string {
  return `${type === 'certificate' ? 'key' : 'user'} ${id}`
}

export function revocationText({ type, id }: Revocation): string {
  if (type === 'certificate') return `the certificate with the key ${id} is revoked`
  return `the user ${id} ${type === 'disabledUser' ? 'is disabled' : 'has been deleted'}`
}
