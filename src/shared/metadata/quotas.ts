/** Limits that a quota can have, by Kafka's names. */
export const QUOTA_LIMITS = ['consumer_byte_rate', 'producer_byte_rate', 'request_percentage'] as const
export type QuotaLimit = (typeof QUOTA_LIMITS)[number]

/**
 * Clients that a quota is for: those of a user, those with a client id, or those with both. Null is the default: it is
 * for each user or client id that has no quota of its own.
 */
export type QuotaEntity = { readonly user?: string | null; readonly clientId?: string | null }

/** Byte rates are in bytes per second; a `request_percentage` of 100 is all the time of a storage node. */
export type QuotaLimits = Readonly<Partial<Record<QuotaLimit, number>>>
export type Quota = QuotaEntity & { readonly limits: QuotaLimits }

/** A limit that counts for a client. All clients with the same `account` share it. */
export type Allowance = { readonly limit: number; readonly account: string }

/** Sorts quotas, so that all nodes hash the same state. */
export function sortedQuotas(quotas: readonly Quota[]): Quota[] {
  return quotas
    .map(quota => ({ key: quotaKey(quota), quota }))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({ quota }) => quota)
}

/** Returns the same key for equal entities. 0 stands for a field that is left out, since null means the default. */
export function quotaKey({ user = 0, clientId = 0 }: QuotaEntity | { user?: 0; clientId?: 0 }): string {
  return JSON.stringify([user, clientId])
}

/** Finds the limit that counts for a client. */
export class QuotaTable {
  readonly #quotas: ReadonlyMap<string, QuotaLimits>

  constructor(quotas: readonly Quota[]) {
    this.#quotas = new Map(quotas.map(quota => [quotaKey(quota), quota.limits]))
  }

  /** Returns the limit of the most specific quota that has this limit, as Kafka does (KIP-55). Null: there is no limit. */
  allowance(name: QuotaLimit, user: string, clientId: string): Allowance | null {
    for (const entity of entitiesOf(user, clientId)) {
      const limit = this.#quotas.get(quotaKey(entity))?.[name]
      if (limit === undefined) continue
      const account = quotaKey({
        ...(entity.user === undefined ? {} : { user }),
        ...(entity.clientId === undefined ? {} : { clientId }),
      })
      return { limit, account }
    }
    return null
  }
}

/** Returns all entities that a client belongs to, the most specific first. */
function entitiesOf(user: string, clientId: string): QuotaEntity[] {
  return [
    { user, clientId },
    { user, clientId: null },
    { user },
    { user: null, clientId },
    { user: null, clientId: null },
    { user: null },
    { clientId },
    { clientId: null },
  ]
}

/** Returns a quota as text, such as `client billing: producer_byte_rate=1048576`. */
export function quotaText(entity: QuotaEntity, limits: Readonly<Record<string, number | null>>): string {
  const changes = Object.entries(limits).map(([name, limit]) =>
    limit === null ? `no ${name}` : `${name}=${limit}`,
  )
  return `${entityText(entity)}: ${changes.join(', ')}`
}

function entityText({ user, clientId }: QuotaEntity): string {
  const parts = [
    ...(user === undefined ? [] : [user === null ? 'default user' : `user ${user}`]),
    ...(clientId === undefined ? [] : [clientId === null ? 'default client' : `client ${clientId}`]),
  ]
  return parts.join(', ')
}
