import { type Decision, reject } from '../decision.ts'
import type { Image } from '../image.ts'
import { type Quota, type QuotaEntity, type QuotaLimit, quotaKey, sortedQuotas } from '../quotas.ts'

/** Limited, since all quotas are one row of the image, and each change writes the whole row. */
const QUOTAS_MAX = 1_000

/** Sets limits of one quota; null removes a limit. */
export type ChangeQuotaCommand = QuotaEntity & {
  readonly type: 'ChangeQuotaCommand'
  readonly time: number
  readonly limits: Readonly<Partial<Record<QuotaLimit, number | null>>>
}

export function decide({ cluster }: Image, { user, clientId, limits }: ChangeQuotaCommand): Decision {
  const { quotas = [], ...others } = cluster
  const entity = { ...(user === undefined ? {} : { user }), ...(clientId === undefined ? {} : { clientId }) }
  const before = quotas.find(quota => quotaKey(quota) === quotaKey(entity))
  const after = changed(before?.limits ?? {}, limits)
  if (JSON.stringify(after) === JSON.stringify(before?.limits ?? {})) return { changes: [] }

  const rest = quotas.filter(quota => quota !== before)
  const isEmpty = Object.keys(after).length === 0
  const all = isEmpty ? rest : sortedQuotas([...rest, { ...entity, limits: after }])
  if (all.length > QUOTAS_MAX)
    return reject(
      'INVALID_REQUEST',
      `a cluster has at most ${QUOTAS_MAX} quotas: set a default for all clients (clientId null), and others only for exceptions`,
    )
  return {
    changes: [{ kind: 'clusterSet', cluster: all.length === 0 ? others : { ...others, quotas: all } }],
  }
}

/** Returns the limits sorted by name, so that all nodes hash the same state. */
function changed(before: Quota['limits'], changes: ChangeQuotaCommand['limits']): Quota['limits'] {
  const all = Object.entries({ ...before, ...changes }).filter(([, limit]) => limit !== null)
  return Object.fromEntries(all.sort(([a], [b]) => (a < b ? -1 : 1)))
}
