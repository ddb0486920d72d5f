/**
 * Returns the configured metadata nodes that should vote and do not. While the quorum is as large as its configuration there are
 * none, since a voter may have been replaced by one with another id.
 */
export function votersOutside(
  voterIds: readonly number[],
  configuredIds: readonly number[],
): { readonly ids: readonly number[]; readonly missing: number } {
  const missing = Math.max(0, configuredIds.length - voterIds.length)
  return { ids: missing === 0 ? [] : configuredIds.filter(id => !voterIds.includes(id)), missing }
}
