/** From this share of its retention on, a group is warned. With the default of 7 days, almost two are left. `docs/alerts.yml` has the same. */
const NEAR = 0.75

export function isNearRetention(retentionUsed: number | null | undefined): boolean {
  return (retentionUsed ?? 0) >= NEAR
}
